internal import GRDB
internal import KMSModel

/// An object with all its versions and certificates.
struct FoldedKey: Sendable {
    /// The attributes that decide where an object belongs.
    struct Member: Sendable {
        let rowID: Int64
        let kid: String
        let name: String
        let group: String
        let type: String
        let replaced: String?
        let replacement: String?
        /// The last characters of the public key of a private key or certificate. Whole keys would need much memory.
        let fingerprint: String?
        let isEnabled: Bool
        let ends: Int64?
        let lastUse: Int64

        static var columns: String {
            """
            rowid, kid, name, group_id, obj_type,
            json_extract(attributes, '$.links.replaced'), json_extract(attributes, '$.links.replacement'),
            CASE WHEN sealed_value IS NOT NULL OR obj_type = '\(ObjectType.certificate.rawValue)'
                THEN substr(json_extract(attributes, '$.pub_key'), -64) END,
            json_extract(attributes, '$.enabled') IS NOT 0, ends, ifnull(\(UsageStore.lastUseOfObject), 0)
            """
        }

        init(_ row: Row) {
            rowID = row[0]
            kid = row[1]
            name = row[2]
            group = row[3]
            type = row[4]
            replaced = row[5]
            replacement = row[6]
            fingerprint = row[7]
            isEnabled = row[8]
            ends = row[9]
            lastUse = row[10]
        }

        var isCertificate: Bool { type == ObjectType.certificate.rawValue }

        /// The name that it had before a rotation renamed it.
        var originalName: String {
            guard name.utf8.last == UInt8(ascii: ")"), let start = name.lastIndex(of: "("),
                name[start...].hasPrefix("(rotated at ")
            else { return name }
            return String(name[..<start].dropLast())
        }

        /// The current version has the highest rank.
        var rank: (Int, Int64) { (replacement == nil && originalName == name ? 1 : 0, rowID) }
    }

    let current: Member
    /// All versions, the current one first.
    let versions: [Member]
    var certificates: [Member] = []
    /// The current certificate of the newest version that has one, and the ID of that version.
    var certified: (certificate: Member, key: String)?

    /// The version that was used last, or the current one if none was used.
    var lastUsed: Member { versions.reduce(current) { $1.lastUse > $0.lastUse ? $1 : $0 } }

    /// Each member is in exactly one of the results. A certificate without a private key stays on its own.
    static func fold(_ members: [Member]) -> [FoldedKey] {
        let all = groupedByVersion(members)
        var keys = all.filter { !$0.current.isCertificate }
        var owners: [String: Int] = [:]
        // Among copies of a key, the first one in the certificate's group takes precedence.
        for (index, key) in keys.enumerated().reversed() {
            for version in key.versions {
                guard let fingerprint = version.fingerprint else { continue }
                owners[fingerprint] = index
                owners[version.group + fingerprint] = index
            }
        }
        var latest: [String: Member] = [:]
        for chain in all where chain.current.isCertificate {
            let leaf = chain.current
            guard let fingerprint = leaf.fingerprint,
                let owner = owners[leaf.group + fingerprint] ?? owners[fingerprint]
            else {
                keys.append(chain)
                continue
            }
            keys[owner].certificates += chain.versions
            // Servers follow only the chain that is named after the key.
            let ownName = keys[owner].current.name + "-cert"
            guard leaf.isEnabled, let ends = leaf.ends, latest[fingerprint]?.name != ownName else { continue }
            if leaf.name == ownName || ends > latest[fingerprint]?.ends ?? .min { latest[fingerprint] = leaf }
        }
        for index in keys.indices {
            for version in keys[index].versions {
                guard let fingerprint = version.fingerprint, let leaf = latest[fingerprint] else { continue }
                keys[index].certified = (leaf, version.kid)
                break
            }
        }
        return keys
    }

    /// Joins linked objects by union-find. A link to a deleted version joins its neighbors, and the original name bridges
    /// longer gaps.
    private static func groupedByVersion(_ members: [Member]) -> [FoldedKey] {
        var parents = Array(members.indices)
        func root(_ start: Int) -> Int {
            var index = start
            while parents[index] != index {
                parents[index] = parents[parents[index]]
                index = parents[index]
            }
            return index
        }
        var firstWithLabel: [String: Int] = [:]
        for (index, member) in members.enumerated() where member.replaced != nil || member.replacement != nil {
            let name = "\(member.group) \(member.type) \(member.originalName)"
            for case let label? in [member.kid, member.replaced, member.replacement, name] {
                if let other = firstWithLabel[label] {
                    let (child, parent) = (root(index), root(other))
                    parents[child] = parent
                } else {
                    firstWithLabel[label] = index
                }
            }
        }
        var sets = [[Member]](repeating: [], count: members.count)
        for (index, member) in members.enumerated() { sets[root(index)].append(member) }
        return sets.compactMap { set in
            let versions = set.count > 1 ? set.sorted { $0.rank > $1.rank } : set
            return versions.first.map { FoldedKey(current: $0, versions: versions) }
        }
    }
}
