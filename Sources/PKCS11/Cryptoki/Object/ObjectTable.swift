// SPDX-License-Identifier: Apache-2.0
internal import CPKCS11
internal import KMSBackend

/// Objects in the order of their arrival, with indexes. p11tool, Java and NSS search once for each object that they list.
struct ObjectTable: Sendable {
    private enum Column: Hashable {
        case key
        case attribute(CK_ATTRIBUTE_TYPE)

        func hash(of object: Object) -> Int? {
            switch self {
            case .key: object.keyID.hashValue
            case .attribute(let type): object.attributes.value(type)?.hashValue
            }
        }
    }

    /// The rows with one hash form a linked list, which needs no allocation for each value.
    private struct Index {
        var lists: [Int: (last: Int, count: Int)] = [:]
        var previous: [Int?] = []

        mutating func append(_ hash: Int?) {
            let list = hash.flatMap { lists[$0] }
            if let hash { lists[hash] = (previous.count, (list?.count ?? 0) + 1) }
            previous.append(list?.last)
        }
    }

    private static var indexedTypes: [CK_ATTRIBUTE_TYPE] {
        [CKA_ID, CKA_LABEL, CKA_PUBLIC_KEY_INFO, CKA_MODULUS, CKA_SERIAL_NUMBER, CKA_SUBJECT, CKA_CLASS]
    }

    /// nil where an object was removed.
    private var rows: [Object?] = []
    private var positions: [CK_OBJECT_HANDLE: Int] = [:]
    /// Each is built at its first use.
    private var indexes: [Column: Index] = [:]

    var count: Int { positions.count }

    var all: [Object] { rows.compactMap(\.self) }

    subscript(handle: CK_OBJECT_HANDLE) -> Object? { positions[handle].flatMap { rows[$0] } }

    mutating func faces(of key: KeyID) -> [Object] { candidates(.key, key.hashValue).filter { $0.keyID == key } }

    /// Whether the template has an ID or a label that an existing index finds.
    func hasIndex(for template: Template) -> Bool {
        guard let type = Self.indexedTypes.first(where: { template.value($0) != nil }) else { return false }
        return [CKA_ID, CKA_LABEL].contains(type) && template.value(type) != [] && indexes[.attribute(type)] != nil
    }

    mutating func matching(_ template: Template) -> [Object] {
        var best: (column: Column, hash: Int, count: Int)?
        for type in Self.indexedTypes where best?.count ?? .max > 8 {
            guard let hash = template.value(type)?.hashValue else { continue }
            let count = index(.attribute(type)).lists[hash]?.count ?? 0
            if count < best?.count ?? .max { best = (.attribute(type), hash, count) }
        }
        guard let best else { return all.filter(template.matches) }
        return candidates(best.column, best.hash).filter(template.matches)
    }

    /// It replaces an object with the same handle. A KMS that ignores where a page begins may name one twice.
    mutating func append(_ object: Object) {
        remove(object.handle)
        positions[object.handle] = rows.count
        rows.append(object)
        for column in Array(indexes.keys) { indexes[column]?.append(column.hash(of: object)) }
    }

    mutating func remove(_ handle: CK_OBJECT_HANDLE) {
        guard let position = positions.removeValue(forKey: handle) else { return }
        rows[position] = nil
        if rows.count > 2 * count + 16 { keep { _ in true } }
    }

    mutating func keep(where isKept: (Object) -> Bool) {
        let kept = all.filter(isKept)
        self = ObjectTable()
        for object in kept { append(object) }
    }

    private mutating func candidates(_ column: Column, _ hash: Int) -> [Object] {
        let index = index(column)
        guard let last = index.lists[hash]?.last else { return [] }
        return sequence(first: last) { index.previous[$0] }.reversed().compactMap { rows[$0] }
    }

    private mutating func index(_ column: Column) -> Index {
        if let index = indexes[column] { return index }
        var index = Index()
        for row in rows { index.append(row.flatMap(column.hash)) }
        indexes[column] = index
        return index
    }
}
