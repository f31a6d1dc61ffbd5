import ArgumentParser
import CommandSupport
import FortanixAPI
import FoundationEssentials
import KMSAdmin
import KMSModel
import KMSSites
import OpenSSLCrypto

struct KeyCommand: ParsableCommand {
    static var configuration: CommandConfiguration {
        CommandConfiguration(
            commandName: "key", abstract: "Manage keys and other security objects.",
            subcommands: [
                KeyImport.self, KeyGenerate.self, KeyList.self, Show.self, Reference.self, KeyUpdate.self, Disable.self,
                Enable.self,
                Rotate.self, Revoke.self, KeyCopy.self, KeyDelete.self, KeyRestore.self,
            ])
    }

    struct Show: ParsableCommand {
        static var configuration: CommandConfiguration {
            CommandConfiguration(
                abstract:
                    "Show a key's attributes, its PKCS#11 label, ID and URI, and its NGINX lines."
            )
        }

        @OptionGroup var options: ConnectionOptions
        @Argument(help: "Name or key ID (kid) of the object, or a site's domain.")
        var name: String

        @Flag(help: "Print only the public key, as PEM.")
        var publicKey: Bool = false

        func run() throws {
            let lookup = NameLookup(for: .read, options)
            let key = try lookup.reading(name) { name, kms in
                try kms.refuseRenewerRecord(named: name)
                let key = try kms.key(name)
                if let holder = try (kms as? AdminClient)?.keyHidden(by: key) {
                    Output.note("for PKCS#11 programs, this label selects the key \"\(holder.name ?? "")\"")
                }
                return kms.viewWithSite(key)
            }
            if key.isCertificate, let site = lookup.sites(withDomain: name).first {
                Output.note("the site \(name) does not use this object. Its key is \(site.key)")
            }
            guard publicKey else { return try Output.show(key, asJSON: options.json) { key.text } }
            guard let der = key.pub_key.flatMap({ Data(base64Encoded: $0) }) else {
                throw CommandFailure(.refused, "\"\(name)\" has no public key", remedy: "Specify a key pair.")
            }
            let pem = try PublicKey.pem(subjectPublicKeyInfo: Array(der))
            try Output.show(["pem": pem], asJSON: options.json) { String(pem.dropLast()) }
        }
    }
}
