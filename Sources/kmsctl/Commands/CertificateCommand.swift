import ArgumentParser
import CommandSupport
import FortanixAPI
import KMSAdmin
import KMSChains
import KMSModel
import KMSSites
import OpenSSLCrypto

struct CertificateCommand: ParsableCommand {
    static var configuration: CommandConfiguration {
        CommandConfiguration(
            commandName: "cert", abstract: "Request, import, renew and revoke certificates.",
            subcommands: [
                Import.self, CertificateRequest.self, CertificateRenew.self, CertificateList.self,
                CertificateExport.self, CertificateRollback.self, CertificateRevoke.self,
            ])
    }

    struct Import: ParsableCommand {
        static var configuration: CommandConfiguration {
            CommandConfiguration(abstract: "Import an X.509 certificate. Its intermediates are stored with it.")
        }

        @OptionGroup var options: ConnectionOptions
        @Argument(
            help: ArgumentHelp(
                "Name of the new object. With OpenBao, Vault or --chain-file, the name of its key.", valueName: "name"),
            transform: ObjectName.parse)
        var givenName: String?
        @OptionGroup var site: CertificateSiteOption
        @Option(help: ArgumentHelp("Certificate file (- for standard input).", valueName: "file"))
        var file: String
        @Option(help: ArgumentHelp("File with the passphrase of a PFX file.", valueName: "file"))
        var passphraseFile: String?
        @Flag(help: "Replace the certificate with this name, if there is one.")
        var replace = false
        @OptionGroup var downgrade: DowngradeOption
        @OptionGroup var place: ChainFileOption
        @OptionGroup var directory: StateOption
        @OptionGroup var management: ManagementOption
        @OptionGroup var object: ObjectOptions

        private var name: String { givenName ?? "" }

        func validate() throws { try site.validate(key: givenName) }

        func run() throws {
            let subject = try CertificateSubject(
                key: givenName, site, chainFile: place.chainFile, state: directory.state, options)
            let (content, chain) = try read()
            let certificate = chain[0]
            let new = try CertificateChain(certificate, candidates: chain)
            try new.noteBrokenLink()
            if try subject.revocations.isRevoked(new), !downgrade.allowDowngrade {
                throw CommandFailure(.refused, "the certificate in \(file) is revoked", remedy: "Request a new one.")
            }
            guard site.site == nil, subject.store.chainFile == nil else { return try store(new, for: subject) }
            let view = try options.withKeyManager { kms -> KeyView in
                if replace { try checkReplacement(by: new, kms) }
                var material = try admitted(new, replacing: current(kms)).material()
                material.keyOps = management.adding(to: [.verify])
                // A replacement stays in its group.
                let keepsGroup = try replace && object.group == nil && kms.existing(name)?.groupID != nil
                let request =
                    try keepsGroup
                    ? object.request(material, name: name)
                    : kms.request(object.request(material, name: name), group: object.group)
                let stored = try kms.store(certificate: request, replacing: replace)
                // A new object can have any name, so a mismatch is no error.
                if let key = try? mismatchedKey(for: new, kms) {
                    Output.note(
                        "warning: \(mismatch(key)). Import the key's certificate with --replace --allow-downgrade")
                }
                return kms.view(stored)
            }
            let facts = CertificateFacts(der: certificate.der)
            if let objection = facts?.objection { Output.note("the certificate \(objection)") }
            KeyFileInput.noteOthers(than: certificate.der, in: content, file)
            if !content.privateKeys.isEmpty || content.isLocked {
                let hint =
                    ". To import: kmsctl key import NAME --file \(file). Then delete the file if nothing else needs it"
                Output.note(
                    "\(file) also holds a private key, which was not imported" + (canImportKey(content) ? hint : ""))
            }
            try Output.show(view, asJSON: options.json) { view.text }
        }

        /// Stores the chain of a site or of a chain file.
        private func store(_ new: CertificateChain, for subject: CertificateSubject) throws {
            let path = subject.store.chainFile
            if let path, !replace, site.site == nil, !PrivateFile.isMissingOrEmpty(path) {
                throw CommandFailure(.refused, "\(path) exists", remedy: "Use --replace.")
            }
            try subject.withKMS(.write) { kms in
                guard path != nil || kms.certificateName(ofKey: subject.key) != nil else {
                    throw CommandFailure(
                        .refused, "kmsctl stores no certificates in this KMS",
                        remedy: "Replace the file in ssl_certificate, and reload NGINX.")
                }
                let key = try version(of: subject.key, for: new, kms)
                // A damaged chain file must not prevent its repair.
                let old =
                    path == nil ? try subject.source.read(subject.key, kms) : try? subject.source.read(subject.key, kms)
                let chain = try admitted(new, replacing: old)
                // Another copy would push the earlier certificates out of the history.
                if path != nil || chain.der != old?.der {
                    try subject.store.write(chain, name: subject.key, key: key, kms)
                }
            }
            try Output.show(path.map { ["output": $0] } ?? ["key": subject.key], asJSON: options.json) {
                "Wrote the chain to \(path ?? "the KMS")."
            }
            try subject.deploy(allowsDowngrade: downgrade.allowDowngrade)
        }

        private func admitted(_ new: CertificateChain, replacing old: CertificateChain?) throws -> CertificateChain {
            try CertificateRules().admit(new, replacing: old, allowsDowngrade: downgrade.allowDowngrade)
        }

        /// The chain that the import supersedes. The first one of a new key version does so without --replace.
        private func current(_ kms: any KeyManager) throws -> CertificateChain? {
            if kms.certificateName(ofKey: name) == name { return try kms.chain(ofKey: name) }
            guard replace, let client = kms as? AdminClient, let old = try client.existing(name), old.isUsable else {
                return nil
            }
            let value = try client.withValue(old).value
            // Damaged intermediates must not prevent their repair.
            return (try? CertificateChain(value: value, metadata: old.customMetadata))
                ?? (try? CertificateChain(value: value, metadata: nil))
        }

        private func version(of key: String, for new: CertificateChain, _ kms: any KeyManager) throws -> Sobject {
            if let version = try kms.version(ofKey: key, for: new) { return version }
            throw CommandFailure(.refused, mismatch(key), remedy: "Check the file.")
        }

        private func mismatch(_ key: String) -> String { "\(file) is not a certificate for the key \"\(key)\"" }

        /// The key that the object's name refers to, if the certificate is for another one.
        private func mismatchedKey(for new: CertificateChain, _ kms: any KeyManager) throws -> String? {
            let owners = [name, String(name.dropLast("-cert".count))].filter { kms.certificateName(ofKey: $0) == name }
            guard let key = owners.first, try kms.existing(key)?.isPrivateKey == true else { return nil }
            return try kms.version(ofKey: key, for: new) == nil ? key : nil
        }

        /// Whether `key import` accepts the file. An encrypted key is assumed to be valid.
        private func canImportKey(_ content: KeyFile) -> Bool {
            (content.privateKeys.isEmpty && content.isLocked) || (try? ImportedKey(content, path: file)) != nil
        }

        /// The agents install a replacement on every server, so likely mistakes are reported first.
        private func checkReplacement(by new: CertificateChain, _ kms: any KeyManager) throws {
            guard let old = try kms.existing(name) else { return Output.note("there is no \"\(name)\" to replace") }
            if old.objType == .certificate, management.manageable, !old.keyOps.contains(.appManageable) {
                throw CommandFailure(
                    .refused, "a replacement cannot add APPMANAGEABLE to \"\(name)\"",
                    remedy: "Delete it with `kmsctl key delete`, and import it again.")
            }
            guard let key = try mismatchedKey(for: new, kms) else { return }
            throw CommandFailure(.refused, mismatch(key), remedy: "Check the file.")
        }

        /// What the file holds, and its certificates: never empty, the one to import first.
        private func read() throws -> (KeyFile, [Certificate]) {
            let remedy = "Provide an X.509 certificate as PEM or DER."
            var content = try KeyFileInput.read(file, what: "the certificate", remedy: remedy)
            if content.certificates.isEmpty, content.isPKCS12 {
                try KeyFileInput.unlock(&content, file, passphraseFile: passphraseFile)
            }
            do throws(CryptoError) {
                let chain = try content.ownChain(in: ToolContext.get())
                if !chain.isEmpty { return (content, chain) }
            } catch {
                throw CommandFailure(.input, "\(file): \(error)", remedy: remedy)
            }
            throw KeyFileInput.failure(
                content.lacks("certificate"), file,
                remedy: canImportKey(content) ? "Use: kmsctl key import NAME --file \(file)." : remedy)
        }
    }
}
