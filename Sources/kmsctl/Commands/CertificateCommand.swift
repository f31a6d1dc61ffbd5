import ArgumentParser
import CommandSupport
import FortanixAPI
import KMSAdmin
import KMSModel
import OpenSSLCrypto

struct CertificateCommand: ParsableCommand {
    static var configuration: CommandConfiguration {
        CommandConfiguration(
            commandName: "cert", abstract: "Request, import and renew certificates.",
            subcommands: [Import.self, CertificateRequest.self, CertificateRenew.self])
    }

    struct Import: ParsableCommand {
        static var configuration: CommandConfiguration {
            CommandConfiguration(abstract: "Import an X.509 certificate. Its intermediates are stored with it.")
        }

        @OptionGroup var options: ConnectionOptions
        @Argument(
            help: "Name of the new object. With OpenBao and Vault, the name of its key.", transform: ObjectName.parse)
        var name: String
        @Option(help: ArgumentHelp("Certificate file (- for standard input).", valueName: "file"))
        var file: String
        @Option(help: ArgumentHelp("File with the passphrase of a PFX file.", valueName: "file"))
        var passphraseFile: String?
        @Flag(help: "Replace the certificate with this name, if there is one.")
        var replace = false
        @OptionGroup var management: ManagementOption
        @OptionGroup var object: ObjectOptions

        func run() throws {
            let (content, chain) = try read()
            let certificate = chain[0]
            let new = try CertificateChain(certificate, candidates: chain)
            try new.noteBrokenLink()
            var material = try new.material()
            material.keyOps = management.adding(to: [.verify])
            let view = try options.withKeyManager { kms -> KeyView in
                if replace { try checkReplacement(by: new, kms) }
                // A replacement stays in its group.
                let keepsGroup = try replace && object.group == nil && kms.existing(name)?.groupID != nil
                let request =
                    try keepsGroup
                    ? object.request(material, name: name)
                    : kms.request(object.request(material, name: name), group: object.group)
                return kms.view(try kms.store(certificate: request, replacing: replace))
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
            let owners = [name, String(name.dropLast("-cert".count))].filter { kms.certificateName(ofKey: $0) == name }
            guard let key = owners.first, try kms.existing(key)?.isPrivateKey == true else { return }
            guard try kms.version(ofKey: key, for: new) != nil else {
                throw CommandFailure(
                    .refused, "\(file) is not a certificate for the key \"\(key)\"", remedy: "Check the file.")
            }
            if new.issuers.isEmpty, (try? kms.chain(ofKey: key))?.issuers.isEmpty == false {
                Output.note("\(file) has no intermediates, unlike the old chain; clients may reject it")
            }
        }

        /// What the file holds, and its certificates: never empty, the one to import first.
        private func read() throws -> (KeyFile, [Certificate]) {
            let remedy = "Provide an X.509 certificate as PEM or DER."
            var content = try KeyFileInput.read(file, what: "the certificate", remedy: remedy)
            if content.certificates.isEmpty, content.isPKCS12 {
                try KeyFileInput.unlock(&content, file, passphraseFile: passphraseFile)
            }
            do throws(CryptoError) {
                let context = try ToolContext.get()
                // A key in the file says which certificate is its own.
                if let identity = try content.identity(with: content.privateKeys, in: context) {
                    return (content, identity.chain)
                }
                let chain = try content.chain(in: context)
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
