// SPDX-License-Identifier: Apache-2.0
import CommandSupport
import FortanixAPI
import KMSBackend
import KMSChains
import KMSModel
import OpenSSLCrypto

/// The objects that a copy covers, and their names at the destination.
package struct CopySelection {
    package struct Item {
        package var object: Sobject
        package var name: String
        /// Whether the operator specified this object, and not only its group or its key.
        var isNamed: Bool
        /// The public keys of a private key's older versions.
        var predecessors: Set<[UInt8]> = []
        /// For an older version that a site serves, the destination name of the newest one.
        var newestName: String?

        /// Whether this is an older version that the operator did not specify.
        package var isReplaced: Bool { object.links?.replacement != nil && !isNamed }
    }

    /// The keys, then their certificates. Older versions that are copied come first, the oldest first.
    /// Compromised keys come last, so that their successors are in place.
    package private(set) var items: [Item] = []
    /// The chains of the source's active certificates, by their IDs.
    let chains: [String?: CertificateChain]
    /// The IDs of older versions that a site may still serve, because they have a valid certificate.
    package private(set) var served: Set<String?> = []

    package init(names: [String], group: String?, newName: String?, from source: AdminClient, now: Timestamp = .now)
        throws
    {
        let certificates = try Self.certificates(in: source)
        chains = Dictionary(certificates.map { ($0.object.kid, $0.chain) }) { first, _ in first }
        let chosen =
            try group.map { try source.allByName(Sobject.self, where: [("group_id", try source.groupID($0))]) }
            ?? names.map { try source.key($0) }
        let rotated = chosen.filter { $0.isSecret && $0.links?.replaced != nil && $0.links?.replacement == nil }
        let lineage: KeyLineage = try source.lineage(of: rotated)
        let older = rotated.flatMap(lineage.versions).filter { $0.isUsable || $0.isCompromisedKey }
        // Anyone can import a certificate for a key into another group.
        let groups = Set((chosen + older).map(\.groupID))
        let trusted = certificates.filter { groups.contains($0.object.groupID) }
        let valid = trusted.filter { $0.chain.expiry > now.seconds && $0.object.links?.replacement == nil }
        let certified = Set(valid.map(\.chain.publicKeyInfo))
        let named = Set(group == nil ? chosen.map(\.kid) : [])

        var seen: Set<String?> = []
        func item(_ object: Sobject) -> Item? {
            guard seen.insert(object.kid).inserted else { return nil }
            let isNamed = named.contains(object.kid)
            return Item(object: object, name: (isNamed ? newName : nil) ?? object.name ?? "", isNamed: isNamed)
        }
        var keys: [[UInt8]: [Item]] = [:]
        for var key in (chosen.filter { $0.objType != .certificate } + older).compactMap(item) {
            if key.object.isPrivateKey, let info = key.object.publicKeyInfo,
                !key.isReplaced || (key.object.isUsable && certified.contains(info))
            {
                key.predecessors = Set(lineage.predecessors(of: key.object).compactMap(\.publicKeyInfo))
                if key.isReplaced {
                    key.newestName = newName ?? key.object.originalName
                    served.insert(key.object.kid)
                    // Most KMSs reject the name that a rotation gives.
                    key.name = "\(newName ?? key.object.originalName)-\(key.object.keyID.text.prefix(8))"
                }
                keys[info, default: []].append(key)
            }
            items.append(key)
        }
        let servedVersions: [Item] = items.filter { $0.newestName != nil }
        items =
            servedVersions.sorted { $0.predecessors.count < $1.predecessors.count }
            + items.filter { $0.newestName == nil }
        let own = trusted.filter { keys[$0.chain.publicKeyInfo] != nil }.map(\.object)
        for var certificate in (own + chosen).compactMap(item) {
            // KEY-cert follows its key, because renewal finds it by that name.
            let owners = chains[certificate.object.kid].flatMap { keys[$0.publicKeyInfo] } ?? []
            let owner = owners.first { source.certificateName(ofKey: $0.object.originalName) == certificate.name }
            if let owner, owner.name != owner.object.name, let name = source.certificateName(ofKey: owner.name) {
                certificate.name = name
            }
            items.append(certificate)
        }
        if let group, try source.isKmsd() {
            let filter = [("group_id", try source.groupID(group)), ("show_pub_key", "true")]
            items += try source.deletedObjects(where: filter).filter(\.isCompromisedKey).compactMap(item)
        }
        items = items.filter { !$0.object.isCompromisedKey } + items.filter(\.object.isCompromisedKey)
    }

    /// The active certificates. The one that expires last is first, because a key version holds only one.
    private static func certificates(in source: AdminClient) throws -> [(object: Sobject, chain: CertificateChain)] {
        let objects = try source.allCertificates().filter(\.isUsable).map(source.withValue)
        let authorities = objects.compactMap(\.certificate).filter(\.isAuthority)
        return objects.compactMap { object -> (object: Sobject, chain: CertificateChain)? in
            let metadata: [String: String]? = object.customMetadata
            guard var chain = try? CertificateChain(value: object.value, metadata: metadata, candidates: authorities)
            else { return nil }
            // The notes are bound to the chain without the added intermediates.
            if !authorities.isEmpty, let own = try? CertificateChain(value: object.value, metadata: metadata) {
                chain.notes = own.notes
            }
            return (object: object, chain: chain)
        }.sorted { $0.chain.expiry > $1.chain.expiry }
    }
}

extension Sobject {
    var isCompromisedKey: Bool { state == .compromised && isPrivateKey && publicKeyInfo != nil }
}
