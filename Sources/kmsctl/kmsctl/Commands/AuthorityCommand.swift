// SPDX-License-Identifier: Apache-2.0
import ArgumentParser
import CommandSupport
import FortanixAPI
import KMSAdmin
import KMSChains
import KMSModel
import KMSRenewal
import KMSSupport
import OpenSSLCrypto

struct AuthorityCommand: ParsableCommand {
    static var configuration: CommandConfiguration {
        CommandConfiguration(
            commandName: "ca", abstract: "Manage your own CAs, for internal sites, mutual TLS and ML-DSA.",
            subcommands: [Create.self, AuthorityImport.self, Renew.self, List.self, Export.self])
    }

    struct Create: ParsableCommand {
        static var configuration: CommandConfiguration {
            CommandConfiguration(
                abstract: "Generate a CA's key in a group of its own, and store its certificate.",
                discussion: """
                    For example:

                      kmsctl ca create internal --output internal.crt
                      kmsctl site add db.internal --issuer internal
                    """)
        }

        @OptionGroup var authority: AuthorityOptions
        @Option(help: ArgumentHelp("Type of its key. Default: P-384.", valueName: "type"))
        var keyType: TLSKeyType?
        @Option(help: ArgumentHelp("Common name of its certificate. Default: its name.", valueName: "text"))
        var commonName: String?
        @OptionGroup var certificate: AuthorityCertificateOptions

        func validate() throws {
            guard commonName.map({ (1...64).contains($0.count) }) != false else {
                throw ValidationError("--common-name takes 1 to 64 characters.")
            }
            try authority.validateNewName()
        }

        func run() throws {
            let material = try (keyType ?? .defaultEC).checked().material
            try certificate.checkPlace(beside: authority)
            try authority.withStore { store, name in
                let old = try store.key(of: name)
                if let old, keyType != nil, !old.hasType(of: material) {
                    throw CommandFailure(
                        .refused, "the CA \"\(name)\" has another type of key", remedy: "Choose another name.")
                }
                let existing = old == nil ? nil : try store.find(name)
                try authority.checkOutput(for: existing?.certificates ?? [])
                if let existing {
                    guard certificate.csr == nil, certificate.lifetime == nil || existing.lasts(certificate.seconds),
                        commonName == nil || existing.hasCommonName(commonName)
                    else {
                        throw CommandFailure(
                            .refused, "the CA \"\(name)\" exists, with another certificate",
                            remedy: "Choose another name, or run `kmsctl ca renew \(name)`.")
                    }
                    return try authority.show(existing, isChanged: false)
                }
                let key = try old ?? store.createKey(of: name, material)
                try certificate.certify(key, as: [.commonName(commonName ?? name)], authority, store)
            }
        }
    }

    struct Renew: ParsableCommand {
        static var configuration: CommandConfiguration {
            CommandConfiguration(
                abstract: "Give a CA a new certificate for the same key.",
                discussion:
                    "The sites' certificates stay valid. Give its clients the new one before the old one expires.")
        }

        @OptionGroup var authority: AuthorityOptions
        @OptionGroup var certificate: AuthorityCertificateOptions

        func run() throws {
            try certificate.checkPlace(beside: authority)
            try authority.withStore { store, name in
                let old = try store.get(name)
                try authority.checkOutput(for: old.certificates)
                if certificate.csr == nil, try old.certificate.isSelfSigned(in: ToolContext.get()) {
                    return try authority.show(store.renew(root: old, lifetime: certificate.seconds), isChanged: true)
                }
                guard let subject = NameAttribute.all(of: old.certificate.subject), certificate.csr != nil else {
                    throw CommandFailure(
                        .refused, "the CA \"\(name)\" is an intermediate, which only its issuer can renew",
                        remedy:
                            "Send that the CSR of --csr FILE. Store its answer with `kmsctl ca import \(name.shellWord) --file FILE`."
                    )
                }
                try certificate.certify(old.key, as: subject, authority, store)
            }
        }
    }

    struct List: ParsableCommand {
        static var configuration: CommandConfiguration { CommandConfiguration(abstract: "List the CAs.") }

        @OptionGroup var directory: RenewerStateOption
        @OptionGroup var options: ConnectionOptions

        func run() throws {
            let rows = try options.connect(for: .servers).closing { kms in
                let store = AuthorityStore(kms, state: RenewerFolder.directory(directory.state), options)
                return try store.names().map { try AuthorityView(store.get($0)) }
            }
            try Output.show(rows, asJSON: options.json) {
                var table = Table("NAME", "SUBJECT", "EXPIRES", "SHA-256 OF ITS ROOT")
                for row in rows { table.add(row.name, row.subject, String(row.not_after.prefix(10)), row.sha256) }
                return table.text(empty: "There is no CA.")
            }
        }
    }

    struct Export: ParsableCommand {
        static var configuration: CommandConfiguration {
            CommandConfiguration(abstract: "Print the certificate that a CA's clients must trust.")
        }

        @OptionGroup var authority: AuthorityOptions

        func run() throws {
            try authority.checkPlace()
            try authority.withStore { store, name in
                let found = try store.get(name)
                try authority.checkOutput(for: found.certificates)
                guard authority.output == nil, !authority.options.json else {
                    return try authority.show(found, isChanged: false)
                }
                Output.print(String(decoding: try found.anchor().dropLast(), as: UTF8.self))
            }
        }
    }
}

extension Authority {
    fileprivate func lasts(_ seconds: Int64) -> Bool {
        (seconds...seconds + 3_600).contains(validity.upperBound - validity.lowerBound)
    }

    fileprivate func hasCommonName(_ name: String?) -> Bool {
        NameAttribute.all(of: certificate.subject)?.contains(.commonName(name ?? "")) == true
    }
}
