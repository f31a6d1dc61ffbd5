internal import FortanixAPI
internal import GRDB
internal import KMSModel
internal import Synchronization

/// One page of a list with one item for each key.
///
/// Folding reads every object that the caller can see. The counts and all parts of a response therefore share one result.
package final class FoldedList: Sendable {
    private struct Page: Sendable {
        var keys: [FoldedKey]
        var counts: (filtered: Int, total: Int)
    }

    /// The field `folded` of an item.
    private struct Summary: Encodable {
        struct Certificate: Encodable {
            var kid: String
            var name: String
            var ends: String?
            var key: String
        }

        var versions: [String]
        var certificates: [String]
        var lastUse: String
        var certificate: Certificate?

        enum CodingKeys: String, CodingKey {
            case versions, certificates, certificate
            case lastUse = "lastused_at"
        }

        init(_ key: FoldedKey) {
            versions = key.versions.map(\.kid)
            certificates = key.certificates.map(\.kid)
            lastUse = Timestamp(seconds: key.lastUsed.lastUse).description
            if let (leaf, version) = key.certified {
                let ends = leaf.ends.map { Timestamp(seconds: $0).description }
                certificate = Certificate(kid: leaf.kid, name: leaf.name, ends: ends, key: version)
            }
        }
    }

    private let cached = Mutex<Page?>(nil)

    package init() {}

    func count(_ query: KeyQuery, in db: Database) throws -> (filtered: Int, total: Int) {
        try page(query, in: db).counts
    }

    /// Continues after `query.start`, which is the ID of an item of this page.
    func forEach(_ query: KeyQuery, in db: Database, _ body: (ListedObject) throws -> Bool) throws {
        var keys = try page(query, in: db).keys[...]
        if let start = query.start { keys = keys.drop { $0.current.kid != start }.dropFirst() }
        let (condition, arguments) = try KeyStore.filter(query.unfiltered(showsDestroyed: true))
        let statement = try db.cachedStatement(
            sql: "SELECT \(KeyStore.shown) FROM sobject WHERE \(condition) AND kid = ?")
        for key in keys {
            // The object may have been deleted or moved meanwhile.
            guard let object = try String.fetchOne(statement, arguments: arguments + [key.current.kid]) else {
                continue
            }
            let json = "{\"folded\":\(try StoredJSON.text(Summary(key))),\(object.dropFirst())"
            guard try body(ListedObject(kid: key.current.kid, name: key.current.name, json: json)) else { return }
        }
    }

    private func page(_ query: KeyQuery, in db: Database) throws -> Page {
        if let page = cached.withLock({ $0 }) { return page }
        let (visible, scope) = try KeyStore.filter(query.unfiltered(showsDestroyed: true))
        let rows = try Row.fetchCursor(
            db, sql: "SELECT \(FoldedKey.Member.columns) FROM sobject NOT INDEXED WHERE \(visible)", arguments: scope)
        var members: [FoldedKey.Member] = []
        while let row = try rows.next() { members.append(FoldedKey.Member(row)) }
        let keys = FoldedKey.fold(members)

        func matching(_ query: KeyQuery) throws -> [Int] {
            let (condition, arguments) = try KeyStore.filter(query)
            let found = try Int64.fetchSet(
                db, sql: "SELECT rowid FROM \(query.table) WHERE \(condition)", arguments: arguments)
            func matches(_ member: FoldedKey.Member) -> Bool { found.contains(member.rowID) }
            // A key is unused only if all its versions are.
            if query.filter?.fields.contains("lastused_at") == true {
                return keys.indices.filter { matches(keys[$0].lastUsed) }
            }
            return keys.indices.filter {
                keys[$0].versions.contains(where: matches) || keys[$0].certificates.contains(where: matches)
            }
        }
        let order: [(Int64, String)] = keys.map { (query.sort == .lastUse ? $0.lastUsed.lastUse : 0, $0.current.name) }
        var listed = try matching(query).sorted { order[$0] < order[$1] }
        if query.isDescending { listed.reverse() }
        let total = try matching(query.unfiltered(showsDestroyed: query.showsDestroyed)).count
        let page = Page(
            keys: listed.dropFirst(query.offset).prefix(query.limit).map { keys[$0] }, counts: (listed.count, total))
        cached.withLock { $0 = page }
        return page
    }
}
