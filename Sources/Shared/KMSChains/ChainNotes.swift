// SPDX-License-Identifier: Apache-2.0
import FortanixAPI
import FoundationEssentials
import OpenSSLCrypto

/// What is stored with a chain, for the agents and for a rollback. Its text is the base64 of its JSON.
package struct ChainNotes: Codable, Equatable {
    /// The SHA-256 of the chain, so that copied notes do not apply to another one.
    fileprivate var chain: String?
    /// When an operator last allowed a downgrade. Later chains inherit it, for servers that missed that chain.
    package var downgradeAllowedAt: Int64?
    /// The chains that this one has overwritten, the newest first. After a rollback, the list includes this one.
    fileprivate var history: [[Data]]?
    /// Whether a rollback stored it.
    package var isRestored: Bool?
    /// The fingerprint of the chain that it replaced, if a rollback had stored that one.
    package var predecessor: String?
    /// The fingerprint of an older key version's chain that is current instead of this one.
    package var replacedBy: String?
    /// Whether its key is deleted. OpenBao has only one state for deleted and disabled keys.
    package var isDeleted: Bool?
    package var site: SiteRecord?
    /// Whether another ACME client goes on renewing the web server's own file. Later chains do not inherit this.
    package var isSnapshot: Bool?
    /// The JSON that describes a group's renewer, in a KMS that has no other place for it.
    package var renewer: String?
    /// When a site's chain was stored, in seconds since 1970, in a KMS that does not record that.
    package var storedAt: UInt32?
    /// The name of each key by the digest of its public key, once a site has had keys of different names.
    package var keyNames: [String: String]?
    /// The expiry of each of the site's revoked certificates, by the start of its fingerprint. Later chains inherit them.
    var revocations: [String: Int64]?
    /// A CA's certificate and its issuers, in a KMS that stores no such certificate with a key.
    package var authority: [Data]?
}

extension CertificateChain {
    private static var maxHistory: Int { 3 }

    /// As many as fit into the notes.
    private static var maxRevocations: Int { 32 }

    /// Whether its notes say that this or an earlier certificate of the site is revoked.
    package func listsAsRevoked(_ other: CertificateChain) -> Bool {
        notes.revocations?[String(other.fingerprint.prefix(16))] != nil
    }

    package mutating func listAsRevoked(_ other: CertificateChain) {
        let latest = (notes.revocations ?? [:]).sorted { $0.value > $1.value }.prefix(Self.maxRevocations - 1)
        notes.revocations = Dictionary(latest.map { ($0.key, $0.value) }) { first, _ in first }
        notes.revocations?[String(other.fingerprint.prefix(16))] = other.expiry
    }

    package var standing: ChainStanding {
        ChainStanding(renewal: notes.site?.renewal.rawValue, isSnapshot: notes.isSnapshot, replacedBy: notes.replacedBy)
    }

    /// The name of its key in the KMS, if its notes have that.
    package var keyName: String? { keyName(of: self) }

    /// The name that its notes have for another chain's key.
    package func keyName(of other: CertificateChain) -> String? { notes.keyNames?[other.publicKeyDigest] }

    package mutating func setKeyName(_ name: String, of other: CertificateChain? = nil) {
        var names: [String: String] = notes.keyNames ?? [:]
        names[(other ?? self).publicKeyDigest] = name
        notes.keyNames = names
    }

    /// Nil if there is nothing to store.
    package var notesText: String? {
        guard notes != ChainNotes() else { return nil }
        var bound = notes
        bound.chain = digest(of: Array(der.joined()))
        let encoder = JSONEncoder()
        encoder.outputFormatting = [.sortedKeys, .withoutEscapingSlashes]
        return try? encoder.encode(bound).base64EncodedString()
    }

    /// Ignores notes that are damaged or belong to another chain.
    package mutating func readNotes(_ text: String?) {
        guard let data = text.flatMap({ Data(base64Encoded: $0) }),
            let found = try? JSONDecoder().decode(ChainNotes.self, from: data),
            [der, givenDER].contains(where: { found.chain == digest(of: Array($0.joined())) })
        else { return }
        notes = found
        notes.chain = nil
    }

    /// This chain and those that it has overwritten, the newest first.
    package var history: [CertificateChain] {
        let earlier = (notes.history ?? []).compactMap { chain -> CertificateChain? in
            let all = chain.compactMap { try? Certificate(der: Array($0), in: context) }
            var old: CertificateChain? = all.first.flatMap { try? CertificateChain($0, candidates: all, in: context) }
            old?.notes.keyNames = notes.keyNames
            return old
        }
        return earlier.contains { $0.der == der } ? earlier : [self] + earlier
    }

    /// Records an earlier certificate of its key that no store has seen.
    ///
    /// - Returns: false if the notes have no room for it.
    package mutating func addToHistory(_ earlier: CertificateChain) -> Bool {
        var longer = self
        longer.notes.history = (notes.history ?? []) + [[Data(earlier.leaf.der)]]
        // The site's record can grow.
        guard notes.history?.count ?? 0 < Self.maxHistory,
            longer.notesText?.utf8.count ?? 0 < ChainMetadata.maxFieldBytes - 768
        else { return false }
        self = longer
        return true
    }

    /// Keeps the history in a store that has room for only one chain.
    package func overwriting(_ old: CertificateChain?) -> CertificateChain {
        var (new, earlier) = (self, old?.history ?? history)
        if earlier.first?.der == der { earlier.removeFirst() }
        if !earlier.contains(where: { $0.der == der }) { earlier = Array(earlier.prefix(Self.maxHistory)) }
        new.notes.history = earlier.isEmpty ? nil : earlier.map { $0.der.map { Data($0) } }
        if let oldNames = old?.notes.keyNames {
            let keys: Set<String> = Set(([self] + earlier).map(\.publicKeyDigest))
            new.notes.keyNames = oldNames.merging(notes.keyNames ?? [:]) { $1 }.filter { keys.contains($0.key) }
        }
        return new
    }
}
