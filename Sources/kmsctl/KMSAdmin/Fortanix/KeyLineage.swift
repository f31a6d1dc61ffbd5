// SPDX-License-Identifier: Apache-2.0
import CommandSupport
import FortanixAPI
import FoundationEssentials
import KMSBackend
import KMSModel

/// The versions and copies among objects of kmsd or Fortanix DSM.
///
/// A link counts in both directions, and also if its target is missing. So a deleted version still connects its
/// neighbors, and names and groups do not matter.
struct KeyLineage {
    private var objects: [String: Sobject] = [:]
    private var lastUses: [String: Timestamp] = [:]
    private var rotations = Graph()
    private var material = Graph()
    private var idsByOriginalName: [String: [String]] = [:]
    /// The objects whose link to a newer, or to an older, version leads nowhere.
    private var beforeGap: [Sobject] = []
    private var afterGap: [Sobject] = []

    init(_ list: [Sobject]) {
        for object in list {
            guard let id = object.kid, objects.updateValue(object, forKey: id) == nil else { continue }
            lastUses[id] = object.lastusedAt
            rotations.link(id, to: [object.links?.replaced, object.links?.replacement])
            let fingerprint =
                object.pubKey?.base64EncodedString() ?? object.kcv.map { "\(object.keySize ?? 0) \($0.lowercased())" }
            material.link(id, to: [fingerprint, object.links?.copiedFrom])
            material.link(id, to: object.links?.copiedTo ?? [])
            idsByOriginalName[object.originalName, default: []].append(id)
        }
        beforeGap = objects.values.filter { isGap($0.links?.replacement) }
        afterGap = objects.values.filter { isGap($0.links?.replaced) }
    }

    /// kmsd counts the latest uses before a listing, but not before a lookup.
    func withLastUse(_ key: Sobject) -> Sobject {
        var key = key
        key.lastusedAt = lastUses[key.keyID.text] ?? key.lastusedAt
        return key
    }

    /// All versions of a key, including the key itself, the oldest first.
    func versions(of key: Sobject) -> [Sobject] { sorted(rotations.reachable(from: [key.keyID.text])) }

    /// The versions that a key has replaced, as far as their links lead.
    func predecessors(of key: Sobject) -> [Sobject] {
        var found: [Sobject] = []
        var seen: Set<String> = [key.keyID.text]
        while let id = (found.last ?? key).links?.replaced, seen.insert(id).inserted, let older = objects[id] {
            found.append(older)
        }
        return found
    }

    /// Other objects that may be versions, because two missing neighbors cut the links. They had the same name, or fit
    /// the other side of a gap.
    func possibleVersions(besides versions: [Sobject]) -> [Sobject] {
        func fit(_ older: Sobject, _ newer: Sobject) -> Bool {
            older.objType == newer.objType && older.createdAt?.seconds ?? 0 <= newer.createdAt?.seconds ?? .max
        }
        var ids = Set(versions.map(\.originalName)).flatMap { idsByOriginalName[$0] ?? [] }
        for key in versions {
            if isGap(key.links?.replaced) { ids += beforeGap.filter { fit($0, key) }.compactMap(\.kid) }
            if isGap(key.links?.replacement) { ids += afterGap.filter { fit(key, $0) }.compactMap(\.kid) }
        }
        return sorted(rotations.reachable(from: ids).subtracting(versions.compactMap(\.kid)))
    }

    private func isGap(_ link: String?) -> Bool {
        guard let link else { return false }
        return objects[link] == nil && rotations.neighbors[link]?.count == 1
    }

    /// Other objects with the key material of one of these versions, or of a deleted one.
    func copies(of versions: [Sobject]) -> [Sobject] {
        let ids = rotations.reachable(from: versions.compactMap(\.kid))
        return sorted(material.reachable(from: ids).subtracting(ids))
    }

    /// The IDs of linked versions and copies that are deleted or hidden from the caller.
    func missing(near keys: [Sobject]) -> [String] {
        let linked = keys.compactMap(\.links).flatMap { links -> [String] in
            [links.replaced, links.replacement, links.copiedFrom].compactMap(\.self) + (links.copiedTo ?? [])
        }
        return Set(linked).filter { objects[$0] == nil }.sorted()
    }

    private func sorted(_ ids: Set<String>) -> [Sobject] {
        func order(_ key: Sobject) -> (Int64, String) { (key.createdAt?.seconds ?? 0, key.name ?? "") }
        return ids.compactMap { objects[$0] }.sorted { order($0) < order($1) }
    }
}

/// An undirected graph.
private struct Graph {
    private(set) var neighbors: [String: [String]] = [:]

    mutating func link(_ node: String, to others: [String?]) {
        for case let other? in others {
            neighbors[node, default: []].append(other)
            neighbors[other, default: []].append(node)
        }
    }

    func reachable(from start: some Collection<String>) -> Set<String> {
        var (found, open) = (Set(start), Array(start))
        while let node = open.popLast() { open += neighbors[node, default: []].filter { found.insert($0).inserted } }
        return found
    }
}

extension Sobject {
    /// The name without the suffix that a rotation adds.
    package var originalName: String {
        let name = name ?? ""
        guard let start = name.lastIndex(of: "("), name[start...].hasPrefix("(rotated at ") else { return name }
        return String(name[..<start].dropLast())
    }
}

extension AdminClient {
    /// The IDs of the other versions of a key, also of those that were deleted.
    package func otherVersionIDs(of key: Sobject) throws -> [String] {
        guard key.links?.replaced != nil else { return [] }
        let versions = try lineage(of: [key]).versions(of: key)
        return versions.flatMap { [$0.links?.replaced, $0.kid] }.compactMap(\.self).unique.filter { $0 != key.kid }
    }

    /// Lists all objects that have the type of one of these keys, or of their versions.
    func lineage(of keys: [Sobject], includesDeleted: Bool = false) throws -> KeyLineage {
        let deleted: [(String, String)] = includesDeleted ? [("show_deleted", "true")] : []
        func list(_ filter: [(String, String)]) throws -> [Sobject] {
            try all(Sobject.self, where: filter + [("show_pub_key", "true"), ("show_kcv", "true")] + deleted)
        }
        let types = Set(keys.map { $0.unknownValues[.objType] ?? $0.objType.rawValue })
        // A private key's versions can have other types.
        let isRotated = keys.contains { $0.isPrivateKey && $0.links?.replaced ?? $0.links?.replacement != nil }
        let listed =
            try isRotated
            ? list([]).filter { $0.objType.isAsymmetric || types.contains($0.objType.rawValue) }
            : types.flatMap { try list([("obj_type", $0)]) }
        return KeyLineage(listed + keys)
    }
}
