import ArgumentParser
import CommandSupport
import KMSAdmin
import KMSSites
import KMSSupport

extension KeyCommand {
    struct Reference: ParsableCommand {
        static var configuration: CommandConfiguration {
            CommandConfiguration(
                abstract: "Write a key reference file, to use in place of a private key file.",
                discussion: """
                    Use a key reference with applications that expect the path of a private key, such as NGINX, \
                    Apache, HAProxy and PostgreSQL. They use the key in the KMS if OpenSSL loads the kms-pkcs11 \
                    provider or pkcs11-provider. In NGINX, a `load_module` line loads the provider, so you only set \
                    ssl_certificate_key. The file contains the key's pkcs11: URI and public key, and no secret. For \
                    example:

                      kmsctl key reference www-example-com --output /etc/nginx/www-kms.key
                    """)
        }

        @OptionGroup var options: ConnectionOptions
        @Argument(help: "Name or key ID (kid) of the private key, or a site's domain.")
        var name: String
        @OptionGroup var place: OutputOption

        /// Returns nil for a pipe or a device, which cannot be read back.
        private static func content(of path: String) throws -> [UInt8]? {
            guard case .file(let file) = try PrivateFile.place(of: path) else { return nil }
            return try? GivenFile(path: file).bytes
        }

        func run() throws {
            try place.check()
            let key = try NameLookup(for: .read, options).reading(name) { name, kms in
                try kms.refuseRenewerRecord(named: name)
                return kms.view(try kms.key(name))
            }
            guard let pem = try key.reference() else {
                throw CommandFailure(
                    .refused, "\"\(name)\" is not a private key",
                    remedy: "Specify a private key of a supported type; kmsctl key list shows the types.")
            }
            if let state = key.stateName, state != "Active" {
                Output.note("\"\(name)\" does not sign now: it is \(state); see `kmsctl key show`")
            }
            guard let file = try place.file() else {
                return try Output.show(["pem": pem], asJSON: options.json) { String(pem.dropLast()) }
            }
            try PrivateFile.checkContent(of: file, isOnly: "a key reference", labels: ["PKCS#11 PROVIDER URI"])
            let old: [UInt8]? = try Self.content(of: file)
            try PrivateFile.write(Array(pem.utf8), to: file)
            try Output.show(["output": file], changed: old != Array(pem.utf8), asJSON: options.json) {
                "\(file) refers to the key \(key.name ?? name)."
            }
        }
    }
}
