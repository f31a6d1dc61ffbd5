import ArgumentParser
import CommandSupport
import FortanixAPI
import KMSAdmin
import KMSChains
import KMSModel
import KMSServing
import KMSSites
import KMSSupport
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
                "Name of the certificate's key, whose label the certificate gets. kmsd and DSM also take a new name.",
                valueName: "name"),
            transform: ObjectName.parse)
        var givenName: String?
        @OptionGroup var site: CertificateSiteOption
        @Option(help: ArgumentHelp("Certificate file (- for standard input).", valueName: "file"))
        var file: String
        @Option(help: ArgumentHelp("File with the passphrase of a PFX file.", valueName: "file"))
        var passphraseFile: String?
        @Flag(help: "Replace the certificate with this name, if there is one.")
        var replace = false
        @Flag(help: "Store a server's or client's certificate although this KMS lacks its key.")
        var withoutKey: Bool = false
        @OptionGroup var downgrade: DowngradeOption
        @OptionGroup var place: ChainFileOption
        @OptionGroup var directory: StateOption
        @OptionGroup var management: ManagementOption
        @OptionGroup var object: ObjectOptions

        private var name: String { givenName ?? "" }

        func validate() throws {
            try site.validate(key: givenName)
            try Self.refuseRepeated("--file", remedy: "Join the files: cat CERTIFICATE INTERMEDIATES >chain.pem")
        }

        func run() throws {
            let subject = try CertificateSubject(
                for: .change, key: givenName, site, chainFile: place.chainFile, state: directory.state, options,
                isKey: true)
            let (content, chain) = try read()
            let certificate = chain[0]
            let new = try CertificateChain(certificate, candidates: chain)
            try new.noteBrokenLink()
            if try subject.isRevoked(new), !downgrade.allowDowngrade {
                throw CommandFailure(.refused, "the certificate in \(file) is revoked", remedy: "Request a new one.")
            }
            guard site.site == nil, subject.store.chainFile == nil else { return try store(new, for: subject) }
            let (view, isChanged) = try options.withKeyManager(.change) { kms -> (KeyView, Bool) in
                try checkName(for: new, kms)
                try checkKey(of: new, kms)
                if new.isAuthority, kms.hasPagedInventory,
                    let key = try kms.inventory().first(where: new.isFor)
                {
                    try kms.refuseServers(besideAuthority: key.originalName, inGroup: key.groupID)
                }
                guard let objectName = kms.certificateName(ofKey: name), objectName != name,
                    let key = try kms.existing(name), key.isPrivateKey, key.name == name
                else { return try storeObject(new, labeledLike: nil, subject, kms) }
                // In kmsd and DSM, names are unique, but labels are not.
                _ = try version(of: name, for: new, kms)
                var renamed = self
                renamed.givenName = objectName
                return try renamed.storeObject(new, labeledLike: key, subject, kms)
            }
            let facts = CertificateFacts(der: certificate.der)
            if let objection = facts?.objection { Output.note("the certificate \(objection)") }
            KeyFileInput.noteOthers(than: new.der, in: content, file)
            if !content.privateKeys.isEmpty || content.isLocked {
                let hint =
                    ". To import: kmsctl key import NAME --file \(file)"
                Output.note(
                    "\(file) also holds a private key, which was not imported" + (canImportKey(content) ? hint : ""))
            }
            try Output.show(view, changed: isChanged, asJSON: options.json) {
                isChanged ? view.text : Output.printable("\(name) is unchanged: it already has this chain.")
            }
        }

        /// A site serves only the chain of its key, and no object with another name.
        private func checkName(for new: CertificateChain, _ kms: any KeyManager) throws {
            let old = try kms.existing(name)
            guard kms.storesChains, old?.isPrivateKey != true else { return }
            if !site.lookup(for: .read, state: directory.state, options).sites(withDomain: name).isEmpty {
                let advice = "For the site, run `kmsctl cert import --site \(name.shellWord) --file \(file.shellWord)`."
                guard old != nil else {
                    throw CommandFailure(
                        kms.hasPagedInventory ? .refused : .notFound,
                        "\(name) is a site, which would not serve an object with that name; nothing was stored",
                        remedy: advice)
                }
                return Output.note("warning: the site \(name) does not serve this object. \(advice)")
            }
            guard old == nil, kms.hasPagedInventory, try ownerName(kms).flatMap(kms.existing) == nil,
                let owner = try? kms.inventory().first(where: { $0.isPrivateKey && new.isFor($0) })?.originalName,
                (try? kms.chain(ofKey: owner))?.notes.site != nil
            else { return }
            Output.note(
                "warning: no site serves an object named \(name). The certificate is for the key \(owner). For its site, run `kmsctl cert import --site \(owner.shellWord) --file \(file.shellWord)`"
            )
        }

        /// A mistyped name or file must not pass for a renewal. A CA's certificate needs no key.
        private func checkKey(of new: CertificateChain, _ kms: any KeyManager) throws {
            guard !withoutKey, kms.hasPagedInventory, try kms.existing(name)?.isPrivateKey != true else { return }
            if let key = try mismatchedKey(for: new, kms) {
                throw CommandFailure(.refused, mismatch(key), remedy: "Check the file.")
            }
            let isAuthority = new.leaf.isAuthority && new.alternativeNames.isEmpty
            guard !isAuthority, try ownerName(kms).flatMap({ try kms.existing($0) })?.isPrivateKey != true,
                try !kms.inventory().contains(where: { $0.publicKeyInfo == new.publicKeyInfo })
            else { return }
            throw CommandFailure(
                .refused, "no key in this KMS matches \(file); nothing was stored",
                remedy: "Check the file, or import its key first. To store the certificate alone, add --without-key.")
        }

        private func storeObject(
            _ new: CertificateChain, labeledLike key: Sobject?, _ subject: CertificateSubject, _ kms: any KeyManager
        ) throws -> (view: KeyView, isChanged: Bool) {
            if replace { try checkReplacement(by: new, kms) }
            // Transit refuses another key's certificate, which is the better error than a downgrade.
            let isRefused = try !kms.hasPagedInventory && kms.storesChains && mismatchedKey(for: new, kms) != nil
            let old = isRefused ? nil : try current(kms)
            let next: CertificateChain = try admitted(new, replacing: old)
            try refuseOldFile(new, replacing: old, ofKey: ownerName(kms) ?? name, subject, kms)
            let label = key.map {
                $0.customMetadata?[PKCS11Metadata.label] ?? PercentCoding.encode(($0.name ?? "").utf8)
            }
            if replace, let same = try storedObject(with: next, kms),
                label == nil || label == same.customMetadata?[PKCS11Metadata.label]
            {
                return (kms.view(same), false)
            }
            var material = next.material()
            material.keyOps = management.adding(to: [.verify])
            // A replacement stays in its group.
            let keepsGroup = try replace && object.group == nil && kms.existing(name)?.groupID != nil
            var request =
                try keepsGroup
                ? object.request(material, name: name)
                : kms.request(object.request(material, name: name), group: object.group ?? key?.groupID)
            if let label {
                request.customMetadata = (request.customMetadata ?? [:]).merging([PKCS11Metadata.label: label]) { $1 }
            }
            try CertificateSubject.checkServed(next, key: ownerName(kms) ?? name, isChange: true, kms)
            let stored: Sobject
            do {
                stored = try kms.store(certificate: request, replacing: replace)
            } catch var failure as CommandFailure where failure.cause == .refusal(.nameTaken) && !replace {
                failure.remedy = "To replace it, add --replace. Otherwise choose another name."
                throw failure
            }
            noteRenewal(of: next)
            return (kms.view(stored), true)
        }

        /// The object that already has this chain and the requested properties. Another copy would push the earlier
        /// certificates out of the history.
        private func storedObject(with chain: CertificateChain, _ kms: any KeyManager) throws -> Sobject? {
            guard let client = kms as? AdminClient else {
                guard kms.certificateName(ofKey: name) == name, isStored(chain, as: try kms.chain(ofKey: name), at: nil)
                else { return nil }
                return try kms.certificateObjects(name).first
            }
            guard let old = try client.existing(name).map(client.withValue), old.isUsable,
                isStored(chain, as: try? client.chain(in: old), at: old.createdAt?.seconds)
            else { return nil }
            let id: String? = object.request(SobjectRequest(), name: name).customMetadata?[PKCS11Metadata.id]
            let hasID: Bool = id == nil || id == old.customMetadata?[PKCS11Metadata.id]
            let hasDescription: Bool = object.description == nil || object.description == old.description
            let isInGroup: Bool = try object.group.map { try client.groupID($0) == old.groupID } ?? true
            return hasID && hasDescription && isInGroup ? old : nil
        }

        /// With --allow-downgrade, the stored chain must also have that decision, and not only an inherited one.
        private func isStored(_ chain: CertificateChain, as old: CertificateChain?, at time: Int64?) -> Bool {
            guard let old, old.der == chain.der else { return false }
            let earliest: Int64 = (time ?? old.validity.lowerBound) - 60
            return !downgrade.allowDowngrade || old.notes.downgradeAllowedAt ?? .min >= earliest
        }

        private func noteRenewal(of chain: CertificateChain) {
            guard chain.notes.site?.renewal == .renewer, !options.json else { return }
            let names: String = chain.names.map(\.text.shellWord).joined(separator: " ")
            Output.note(
                "the group's renewer replaces this certificate when it is due. To supply the next one yourself, run"
                    + " `kmsctl site add \(names) --csr FILE`")
        }

        /// Stores the chain of a site or of a chain file.
        private func store(_ new: CertificateChain, for subject: CertificateSubject) throws {
            let path = subject.store.chainFile
            if object.group != nil || object.id != nil || object.description != nil {
                Output.note("warning: --group, --id and --description have no effect with --site or --chain-file")
            }
            if let path, !replace, site.site == nil, !PrivateFile.isMissingOrEmpty(path) {
                throw CommandFailure(.refused, "\(path) exists", cause: .refusal(.nameTaken), remedy: "Use --replace.")
            }
            let isChanged: Bool = try subject.withKMS(.change) { kms in
                guard path != nil || kms.storesChains else {
                    throw CommandFailure(
                        .refused, "kmsctl stores no certificates in this KMS",
                        remedy: "Replace the file in ssl_certificate, and reload NGINX.")
                }
                let key = try version(of: subject.key, for: new, kms)
                // A damaged chain file must not prevent its repair.
                var old =
                    path == nil ? try subject.source.read(subject.key, kms) : try? subject.source.read(subject.key, kms)
                // An adopted site's original file does not say who renews it.
                if path == nil, subject.source.chainFile != nil, let stored = try kms.chain(ofKey: subject.key) {
                    old?.notes = stored.notes
                }
                let chain = try admitted(new, replacing: old)
                if path == nil { try refuseOldFile(new, replacing: old, ofKey: subject.key, subject, kms) }
                let isChanged: Bool = !isStored(chain, as: old, at: nil)
                // Writing a chain file also repairs it, and adds nothing to its history.
                if path != nil || isChanged { try subject.store.write(chain, name: subject.key, key: key, kms) }
                if isChanged { noteRenewal(of: chain) }
                return isChanged
            }
            let result: [String: String] = path.map { ["output": $0] } ?? ["key": subject.key]
            try Output.show(result, changed: isChanged, asJSON: options.json) {
                isChanged
                    ? "Wrote the chain to \(path ?? "the KMS")." : "The chain in \(path ?? "the KMS") is unchanged."
            }
            try subject.deploy(allowsDowngrade: downgrade.allowDowngrade)
        }

        private func admitted(_ new: CertificateChain, replacing old: CertificateChain?) throws -> CertificateChain {
            guard old?.listsAsRevoked(new) != true || downgrade.allowDowngrade else {
                throw CommandFailure(.refused, "the certificate in \(file) is revoked", remedy: "Request a new one.")
            }
            let missing = old?.isPlaceholder == true ? old?.names.notCovered(by: new.names) ?? [] : []
            guard missing.isEmpty || downgrade.allowDowngrade else {
                throw CommandFailure(
                    .refused, "the certificate lacks \(missing.text), which the site was added for; nothing was stored",
                    remedy:
                        "Use a certificate with all of the site's names. If the change is intended, add --allow-downgrade."
                )
            }
            return try CertificateRules().forClient(old?.notes.site?.isForClient == true).admit(
                new, replacing: old, allowsDowngrade: downgrade.allowDowngrade)
        }

        /// The site's servers would keep their certificate, while all other readers of the KMS would get the file's.
        private func refuseOldFile(
            _ new: CertificateChain, replacing old: CertificateChain?, ofKey key: String,
            _ subject: CertificateSubject, _ kms: any KeyManager
        ) throws {
            guard let old, old.notes.site != nil, !old.isPlaceholder, !downgrade.allowDowngrade, old.isNewer(than: new),
                try !new.improves(old, newestKey: kms.existing(key)?.publicKeyInfo), try !subject.isRevoked(old),
                try kms.version(ofKey: key, for: old)?.canSign == true
            else { return }
            throw CommandFailure(
                .data, "\(file) is older than the site's certificate (\(old.summary)); nothing was stored",
                remedy: "Check the file. If the change is intended, add --allow-downgrade.")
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

        private func ownerName(_ kms: any KeyManager) -> String? {
            [name, String(name.dropLast("-cert".count))].first { kms.certificateName(ofKey: $0) == name }
        }

        /// The key that the object's name refers to, if the certificate is for another one.
        private func mismatchedKey(for new: CertificateChain, _ kms: any KeyManager) throws -> String? {
            guard let key = ownerName(kms), try kms.existing(key)?.isPrivateKey == true else { return nil }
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
                    remedy: try (kms as? AdminClient)?.manageableRemedy(for: name))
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
