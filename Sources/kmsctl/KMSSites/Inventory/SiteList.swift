// SPDX-License-Identifier: Apache-2.0
import CommandSupport
import FoundationEssentials
import KMSAdmin
import KMSChains
import KMSModel
import KMSNginx
import KMSSupport
import OpenSSLCrypto

/// `sites.json`: what `kmsctl nginx adopt` has changed, and how it renews each site.
struct SiteList: Codable {
    /// A replaced argument of a directive.
    struct Edit: Codable {
        /// The configuration file, and the directive's name and ordinal in it.
        let file: String
        let directive: String
        let ordinal: Int
        /// The name of the file that the directive names now.
        let target: String
        /// The argument as it was written, and the path that it meant. For an engine URI, that is only its start.
        let original: String
        let source: String
        /// The SHA-256 of the source, if that has a private key.
        let digest: String?
        /// The SHA-256 of a certificate's source when kmsctl last took its chain.
        var certificateDigest: String?

        struct Line: Hashable {
            let file: String
            let directive: String
            let ordinal: Int
        }

        var line: Line { Line(file: file, directive: directive, ordinal: ordinal) }
        var isOfKey: Bool { directive == "ssl_certificate_key" }
        /// Whether an undo has something to return to.
        var hasSource: Bool { EngineKey(source) != nil || PrivateFile.exists(source) }
    }

    /// A certificate with its key reference in one file, or a key with a reference file of its own.
    struct Entry: Codable {
        var name: String
        let slot: String
        var key: String
        /// A digest of the adopted public key.
        let publicKey: String
        /// The fingerprint of the last certificate that came from the operator's file.
        var certificate: String?
        var hosts: [String] = []
        /// The names of its files in kmsctl's directory.
        var files: [String] = []
        var edits: [Edit] = []
        var renewal: SiteRenewal?
        /// The configuration files of the ACME client that renewed it before.
        var disabledFiles: [String] = []
        /// Whether an interrupted command has left it unverified.
        var isPending: Bool = true
        /// Whether its adoption has enabled the timer.
        var usesTimer: Bool?
        /// What its adoption has stored with the chain, or has found there.
        var record: SiteRecord?
        /// Where another server publishes its chain.
        var chainURL: String?
        /// Whether its original key line named a key in the KMS by a label.
        var isFromEngine: Bool?

        var hadEngineKey: Bool { isFromEngine == true }
        var isRenewedByGroup: Bool { record?.renewal == .renewer }
        /// Whether it has no other source of certificates than the stored chain.
        var needsStoredChain: Bool {
            hasCombinedFile && renewal == nil && (certificate == nil || isRenewedByGroup || chainURL != nil)
        }
        /// Whether one file has key reference and chain.
        var hasCombinedFile: Bool { renewal != nil || files.contains(combinedFile) }
        var combinedFile: String { name + ".pem" }
        var keyFile: String { hasCombinedFile ? combinedFile : name + ".key" }
        var chainFile: String { name + ".crt" }
    }

    /// What a server file has added to the module's configuration.
    struct Connection: Codable {
        let file: String
        let text: String
        let createdFiles: [String]
        /// The machine's name at that time. A clone has another one.
        var host: String?
    }

    /// `SiteUpgrade` raises it.
    var format: Int = Self.currentFormat
    var sites: [Entry] = []
    var editedFiles: [String] = []
    var connection: Connection?
    /// The path in the `load_module` line that an adoption has added.
    var addedModule: String?
    /// Whether NGINX was adopted without the NGINX module. Its absence is then no loss.
    var isWithoutModule: Bool?
    /// The folder in which another server publishes its chain files, for the sites that have no entry yet.
    private(set) var chainURL: String?

    /// - Parameter option: the value of `--chain-url`. Nil keeps the URL, and an empty one removes it.
    mutating func setChainURL(_ option: String?) {
        if let option { chainURL = option.isEmpty ? nil : option }
    }

    func chainURL(ofSite name: String) -> String? {
        chainURL.map { "\($0)/\(PercentCoding.encode(name.utf8)).crt" }
    }

    static var currentFormat: Int { 2 }

    static func path(_ nginx: LocalNginx) -> String { nginx.file("sites.json") }

    init(_ nginx: LocalNginx) throws {
        let path = Self.path(nginx)
        guard PrivateFile.exists(path) else { return }
        let bytes = try InputFile.read(path, what: "the list of sites", limit: 256 << 20).bytes
        guard let list = try? JSONDecoder().decode(Self.self, from: Data(bytes)), (1...format).contains(list.format)
        else {
            throw CommandFailure(
                .input, "\(path) is damaged, or was written by a newer kmsctl",
                remedy: "Restore it from a backup, or upgrade kmsctl. Otherwise delete it, and adopt the sites again.")
        }
        self = list
        if format < Self.currentFormat { SiteUpgrade.fillIn(&self, nginx) }
    }

    func save(_ nginx: LocalNginx, in transaction: Transaction) throws {
        let encoder = JSONEncoder()
        encoder.outputFormatting = [.prettyPrinted, .sortedKeys, .withoutEscapingSlashes]
        try transaction.write(Array(encoder.encode(self)), to: Self.path(nginx), mode: 0o600)
    }

    func sites(named names: [String], of nginx: LocalNginx) throws -> [Entry] {
        try sites.selected(by: names, what: "adopted site") { site in
            guard site.hosts.isEmpty else { return [site.name] + site.hosts }
            // A block without `server_name` has only its certificate's names.
            let chain = try? CertificateChain(file: nginx.file(site.keyFile))
            return [site.name] + (chain?.names.map(\.text) ?? [])
        }
    }
}

extension Array {
    /// The elements that `--site` selects. Without names, these are all.
    func selected(by wanted: [String], what: String, hint: String = "", names: (Element) -> [String]) throws
        -> [Element]
    {
        guard !wanted.isEmpty else { return self }
        let (known, wanted) = (Set(flatMap(names).map { $0.lowercased() }), Set(wanted.map { $0.lowercased() }))
        if let unknown = wanted.subtracting(known).min() {
            // A site's own name repeats its first server name in another spelling.
            let listed = known.subtracting(known.filter { $0.contains(".") }.map(HostName.keyName))
            throw CommandFailure(
                .notFound, "no \(what) has the name \"\(unknown)\"",
                remedy: known.isEmpty
                    ? "This NGINX has none. Check --nginx-conf.\(hint)"
                    : "Known names: \(Output.firstFew(listed.sorted())).\(hint)")
        }
        return filter { names($0).contains { wanted.contains($0.lowercased()) } }
    }
}
