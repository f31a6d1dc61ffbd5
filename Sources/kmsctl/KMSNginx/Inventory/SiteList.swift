// SPDX-License-Identifier: Apache-2.0
import CommandSupport
import FoundationEssentials
import KMSAdmin
import KMSChains
import KMSHealth
import KMSModel
import KMSRenewal
import KMSServing
import KMSSupport
import OpenSSLCrypto

/// `sites.json`: what `kmsctl nginx adopt` has changed, and how it renews each site.
package struct SiteList: Codable {
    /// A replaced argument of a directive.
    package struct Edit: Codable {
        /// The configuration file, and the directive's name and ordinal in it.
        package let file: String
        package let directive: String
        package let ordinal: Int
        /// The name of the file that the directive names now.
        package let target: String
        /// The argument as it was written, and the path that it meant. For an engine URI, that is only its start.
        package let original: String
        package let source: String
        /// The SHA-256 of the source, if that has a private key.
        package let digest: String?
        /// The SHA-256 of a certificate's source when kmsctl last took its chain.
        package var certificateDigest: String?

        package init(
            file: String, directive: String, ordinal: Int, target: String, original: String, source: String,
            digest: String?
        ) {
            self.file = file
            self.directive = directive
            self.ordinal = ordinal
            self.target = target
            self.original = original
            self.source = source
            self.digest = digest
        }

        package struct Line: Hashable {
            package let file: String
            package let directive: String
            package let ordinal: Int
        }

        package var line: Line { Line(file: file, directive: directive, ordinal: ordinal) }
        package var isOfKey: Bool { directive == "ssl_certificate_key" }
        /// Whether an undo has something to return to.
        package var hasSource: Bool { EngineKey(source) != nil || PrivateFile.exists(source) }

        /// Returns nil if the file has no private key.
        package static func digest(ofKeyFile path: String) throws -> String? {
            KeyFileKind.isIrreplaceable(path) ? Self.digest(ofFile: path) : nil
        }

        /// Returns nil if the file cannot be read.
        package static func digest(ofFile path: String) -> String? {
            guard var file = try? GivenFile(path: path) else { return nil }
            defer { file.bytes.withUnsafeMutableBytes { Secret.wipe($0) } }
            return try? file.bytes.sha256
        }

    }

    /// A certificate with its key reference in one file, or a key with a reference file of its own.
    package struct Entry: Codable {
        package var name: String
        package let slot: String
        package var key: String
        /// A digest of the adopted public key.
        package let publicKey: String
        /// The fingerprint of the last certificate that came from the operator's file.
        package var certificate: String?
        package var hosts: [String] = []
        /// The names of its files in kmsctl's directory.
        package var files: [String] = []
        package var edits: [Edit] = []
        package var renewal: SiteRenewal?
        /// The configuration files of the ACME client that renewed it before.
        package var disabledFiles: [String] = []
        /// Whether an interrupted command has left it unverified.
        package var isPending: Bool = true
        /// Whether its adoption has enabled the timer.
        package var usesTimer: Bool?
        /// What its adoption has stored with the chain, or has found there.
        package var record: SiteRecord?
        /// Where another server publishes its chain.
        package var chainURL: String?
        /// Whether its original key line named a key in the KMS by a label.
        package var isFromEngine: Bool?

        package init(
            name: String, slot: String, key: String, publicKey: String, certificate: String? = nil,
            hosts: [String] = [], files: [String] = [], isPending: Bool = true, usesTimer: Bool? = nil,
            chainURL: String? = nil
        ) {
            self.name = name
            self.slot = slot
            self.key = key
            self.publicKey = publicKey
            self.certificate = certificate
            self.hosts = hosts
            self.files = files
            self.isPending = isPending
            self.usesTimer = usesTimer
            self.chainURL = chainURL
        }

        package var hadEngineKey: Bool { isFromEngine == true }
        package var isRenewedByGroup: Bool { record?.renewal == .renewer }
        /// Whether it has no other source of certificates than the stored chain.
        package var needsStoredChain: Bool {
            hasCombinedFile && renewal == nil && (certificate == nil || isRenewedByGroup || chainURL != nil)
        }
        /// Whether one file has key reference and chain.
        package var hasCombinedFile: Bool { renewal != nil || files.contains(combinedFile) }
        package var combinedFile: String { name + ".pem" }
        package var keyFile: String { hasCombinedFile ? combinedFile : name + ".key" }
        package var chainFile: String { name + ".crt" }
    }

    /// `SiteUpgrade` raises it.
    package var format: Int = Self.currentFormat
    package var sites: [Entry] = []
    package var editedFiles: [String] = []
    package var connection: ModuleSettings.Record?
    /// The path in the `load_module` line that an adoption has added.
    package var addedModule: String?
    /// Whether NGINX was adopted without the NGINX module. Its absence is then no loss.
    var isWithoutModule: Bool?
    /// The folder in which another server publishes its chain files, for the sites that have no entry yet.
    package private(set) var chainURL: String?

    /// - Parameter option: the value of `--chain-url`. Nil keeps the URL, and an empty one removes it.
    package mutating func setChainURL(_ option: String?) {
        if let option { chainURL = option.isEmpty ? nil : option }
    }

    package func chainURL(ofSite name: String) -> String? {
        chainURL.map { "\($0)/\(PercentCoding.encode(name.utf8)).crt" }
    }

    package static var currentFormat: Int { 2 }

    package static func path(_ nginx: LocalNginx) -> String { nginx.file("sites.json") }

    package init(_ nginx: LocalNginx) throws {
        try self.init(inDirectory: nginx.directory)
        if format < Self.currentFormat { fillIn(nginx) }
    }

    /// Reads the file as it is. That needs no configuration of NGINX.
    package init(inDirectory directory: String) throws {
        let path = directory + "/sites.json"
        guard PrivateFile.exists(path) else { return }
        let bytes = try InputFile.read(path, what: "the list of sites", limit: 256 << 20).bytes
        guard let list = try? JSONDecoder().decode(Self.self, from: Data(bytes)), (1...format).contains(list.format)
        else {
            throw CommandFailure(
                .input, "\(path) is damaged, or was written by a newer kmsctl",
                remedy:
                    "Restore it from a backup, or upgrade kmsctl. Otherwise delete it, and adopt the sites again, which then have no `--undo`."
            )
        }
        self = list
    }

    /// Adds what format 1 may lack, without writing anything.
    private mutating func fillIn(_ nginx: LocalNginx) {
        for (index, entry) in sites.enumerated() {
            if entry.renewal != nil, entry.renewal?.usesTimer == nil {
                let isRunByCron =
                    SyncState.load(prefix: nginx.configuration.pidFile).lastRun ?? .min > Timestamp.now.seconds - 7_200
                    && !SyncTimer.isEnabled()
                sites[index].renewal?.usesTimer = !isRunByCron
            }
            for (position, edit) in entry.edits.enumerated() where !edit.isOfKey && edit.certificateDigest == nil {
                // Only a newer certificate for the site's key is a change that sync still has to deploy.
                if let original = try? CertificateChain(file: edit.source),
                    let installed = try? CertificateChain(file: nginx.file(edit.target)),
                    original.publicKeyInfo == installed.publicKeyInfo, original.supersedes(installed)
                {
                    continue
                }
                sites[index].edits[position].certificateDigest = SiteList.Edit.digest(ofFile: edit.source)
            }
        }
    }

    package func save(_ nginx: LocalNginx, in transaction: FileTransaction) throws {
        let encoder = JSONEncoder()
        encoder.outputFormatting = [.prettyPrinted, .sortedKeys, .withoutEscapingSlashes]
        try transaction.write(Array(encoder.encode(self)), to: Self.path(nginx), mode: 0o600)
    }

    package func sites(named names: [String], of nginx: LocalNginx) throws -> [Entry] {
        try sites.selected(by: names, what: "adopted site") { site in
            guard site.hosts.isEmpty else { return [site.name] + site.hosts }
            // A block without `server_name` has only its certificate's names.
            let chain = try? CertificateChain(file: nginx.file(site.keyFile))
            return [site.name] + (chain?.names.map(\.text) ?? [])
        }
    }
}
