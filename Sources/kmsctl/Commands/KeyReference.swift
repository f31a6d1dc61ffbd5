import ArgumentParser
import KMSSupport
import OpenSSLCrypto

extension KeyCommand {
    struct Reference: ParsableCommand {
        static var configuration: CommandConfiguration {
            CommandConfiguration(
                abstract: "Write a key reference file, to use in place of a private key file.",
                discussion: """
                    Use a key reference with applications that expect the path of a private key, such as NGINX, \
                    Apache, HAProxy and PostgreSQL. They use the key in the KMS if OpenSSL loads the kms-pkcs11 \
                    provider or pkcs11-provider. The file contains the key's pkcs11: URI and public key, and no \
                    secret. For example:

                      kmsctl key reference www-key --output www-key.pem
                    """)
        }

        @OptionGroup var options: ConnectionOptions
        @Argument(help: "Name or key ID (kid) of the private key.")
        var name: String
        @OptionGroup var place: OutputOption

        func run() throws {
            try place.check()
            let client = try options.keyReader()
            defer { client.close() }
            let key = client.view(try client.key(name))
            guard let uri = key.pkcs11_uri, key.isPrivate else {
                throw CommandFailure(
                    .refused, "\"\(name)\" is not a private key",
                    remedy: "Specify an RSA or EC private key; kmsctl key list shows the types.")
            }
            // RFC 7512 allows vendor attributes in the query, and Base64 needs no escaping there.
            let pem = try KeyReference.pem(uri: uri + (key.pub_key.map { "?x-public-key=" + $0 } ?? ""))
            guard let file = try place.file() else {
                return try Output.show(["pem": pem], asJSON: options.json) { String(pem.dropLast()) }
            }
            try refuseToDestroy(file)
            try PrivateFile.write(Array(pem.utf8), to: file)
            try Output.show(["output": file], asJSON: options.json) { "\(file) refers to the key \(key.name ?? name)." }
        }

        /// The place of a key file is often that of the site's private key, of which the KMS gives no copy back.
        private func refuseToDestroy(_ path: String) throws {
            guard PrivateFile.exists(path), case .file(let file) = try PrivateFile.place(of: path) else { return }
            var old = try InputFile.read(file, what: "the existing file")
            guard !Secret(copying: &old.bytes).withBytes({ $0.isEmpty || Self.isReference($0) }) else { return }
            throw CommandFailure(
                .input, "\(path) is not a key reference, and may contain a private key",
                remedy: "Move or delete it, and try again.")
        }

        /// One block and no other: its two border lines have all the dashes.
        private static func isReference(_ bytes: UnsafeRawBufferPointer) -> Bool {
            bytes.starts(with: "-----BEGIN PKCS#11 PROVIDER URI-----".utf8)
                && bytes.count { $0 == UInt8(ascii: "-") } == 20
        }
    }
}
