internal import FortanixAPI
internal import FoundationEssentials
package import GRDB
package import KMSModel

/// An object as a list shows it.
package struct ListedObject: Sendable {
    package var kid: String
    package var name: String
    /// What the API shows of it.
    package var json: String
}

/// What a listing asks for (reference: List query).
package struct KeyQuery: Sendable {
    package enum Sort: Sendable {
        case kid, name
        /// What never ends comes last.
        case end
        /// Objects that were never used come first.
        case lastUse

        /// The start of ORDER BY, for a value that several objects can share.
        fileprivate var sharedValue: String? {
            switch self {
            case .kid, .name: nil
            case .end: "ends IS NULL, ends"
            case .lastUse: UsageStore.lastUseOfObject
            }
        }
    }

    package var account: String
    /// Only these groups; nil: all.
    package var groups: [String]?
    /// Only these keys, with their earlier versions; nil: all.
    package var keys: [String]?
    package var name: String?
    package var groupID: String?
    package var objType: ObjectType?
    /// The `pkcs11-label` of an object's metadata, as it is or percent-coded, or else its name; or the
    /// `pkcs11-public-label` of a key pair.
    package var label: String?
    /// The `pkcs11-id` of an object's metadata, or else the default ID of its public key.
    package var pkcs11ID: [UInt8]?
    /// Id of an app or user.
    package var creator: String?
    package var filter: ListFilter?
    package var showsDestroyed = false
    package var showsDeleted: Bool = false
    package var customMetadata: [String: String] = [:]
    package var sort = Sort.kid
    package var isDescending = false
    /// Exclusive: the last kid or name of the page before. Not in the order of ends, which several objects may share.
    package var start: String?
    package var limit = ListRange.longestPage
    package var offset = 0
    /// If set, versions and certificates are listed as part of their key.
    package var folded: FoldedList?

    package init(account: String, groups: [String]?) {
        self.account = account
        self.groups = groups
    }
}

extension KeyQuery {
    /// What is left of the page when `count` objects have been shown, of which `last` was the last one.
    package func after(_ last: ListedObject, count: Int) -> KeyQuery? {
        guard count < limit else { return nil }
        var rest = self
        rest.limit -= count
        switch folded == nil ? sort : .kid {
        case .kid: rest.start = last.kid
        case .name: rest.start = last.name
        case .end, .lastUse:
            rest.offset += count
            return rest
        }
        rest.offset = 0
        return rest
    }

    /// The query for all objects that the caller can see.
    func unfiltered(showsDestroyed: Bool) -> KeyQuery {
        var all = KeyQuery(account: account, groups: groups)
        (all.showsDestroyed, all.showsDeleted) = (showsDestroyed, showsDeleted)
        all.keys = keys
        return all
    }

    /// SQLite's word for "no index for this column". It thinks best of the one that gives the order; where metadata
    /// is looked for that would be to read all objects in their order instead of the few that have it.
    fileprivate var plus: String { label == nil && pkcs11ID == nil && customMetadata.isEmpty ? "" : "+" }

    /// Fields of a filter that the index `sobject_by_facts` has, or that need no JSON.
    private static var facts: Set<String> {
        [
            "name", "group_id", "obj_type", "key_size", "state", "enabled", "created_at", "expires", "ends",
            "lastused_at", "pending_deletion",
        ]
    }

    /// Whether that index has all that decides which objects fit. Then the JSON of none has to be read for it.
    private var isOfFacts: Bool {
        guard name == nil, label == nil, pkcs11ID == nil, customMetadata.isEmpty, creator == nil else { return false }
        return filter?.fields.isSubset(of: KeyQuery.facts) ?? true
    }

    /// SQLite has to be told: to it, one index of the account is as good as another.
    var table: String { isOfFacts ? "sobject INDEXED BY sobject_by_facts" : "sobject" }

    /// Whether there are objects to pass over before the page is full. Then their names are found first, by that index.
    fileprivate var findsNamesFirst: Bool {
        guard isOfFacts, sort != .kid else { return false }
        return filter != nil || objType != nil || groupID != nil || groups != nil || offset > 0 || sort != .name
    }
}

extension KeyStore {
    /// The objects of a page, one at a time.
    ///
    /// - Parameter body: answers whether it wants another one.
    package static func forEach(_ query: KeyQuery, in db: Database, _ body: (ListedObject) throws -> Bool) throws {
        if let folded = query.folded { return try folded.forEach(query, in: db, body) }
        let (sql, arguments) = try statement(query)
        let rows = try Row.fetchCursor(db.listStatement(sql: sql), arguments: arguments)
        while let row = try rows.next(), try body(ListedObject(kid: row[0], name: row[1], json: row[2])) {}
    }

    /// The JSON of an object as the API shows it: what is stored, with its state of now and its last use. To decode and
    /// encode it would take several times as long.
    ///
    /// Stored texts have a backslash before each slash, answers have none.
    static var shown: String {
        """
        '{"lastused_at":"' || strftime('%Y%m%dT%H%M%SZ', ifnull(\(UsageStore.lastUseOfObject), 0), 'unixepoch') || '",'
            || substr(replace(
                CASE WHEN json_extract(attributes, '$.state') IS \(currentState) THEN attributes
                    ELSE json_replace(attributes, '$.state', \(currentState)) END,
                '\\/', '/'), 2)
        """
    }

    package static func statement(_ query: KeyQuery) throws -> (sql: String, arguments: StatementArguments) {
        var (condition, arguments) = try filter(query)
        let column = (query.findsNamesFirst ? "+" : query.plus) + (query.sort == .kid ? "kid" : "name")
        if let start = query.start {
            condition += " AND \(column) \(query.isDescending ? "<" : ">") ?"
            arguments += [start]
        }
        arguments += [query.limit, query.offset]
        let direction = query.isDescending ? "DESC" : "ASC"
        let first = query.sort.sharedValue.map { "\($0) \(direction), " } ?? ""
        let page = "WHERE \(condition) ORDER BY \(first)\(column) \(direction) LIMIT ? OFFSET ?"
        guard query.findsNamesFirst else { return ("SELECT kid, name, \(shown) FROM sobject \(page)", arguments) }
        let sql = """
            SELECT kid, name, \(shown) FROM sobject
            WHERE acct_id = ? AND name IN (SELECT name FROM \(query.table) \(page))
            ORDER BY \(first)name \(direction)
            """
        return (sql, [query.account] + arguments)
    }

    /// How many objects the query matches on all pages together, and how many the caller can see at all.
    package static func count(_ query: KeyQuery, in db: Database) throws -> (filtered: Int, total: Int) {
        if let folded = query.folded { return try folded.count(query, in: db) }
        func count(_ query: KeyQuery) throws -> Int {
            let (sql, arguments) = try countStatement(query)
            return try Int.fetchOne(db, sql: sql, arguments: arguments) ?? 0
        }
        return (try count(query), try count(query.unfiltered(showsDestroyed: query.showsDestroyed)))
    }

    package static func countStatement(_ query: KeyQuery) throws -> (sql: String, arguments: StatementArguments) {
        let (condition, arguments) = try filter(query)
        return ("SELECT count(*) FROM \(query.table) WHERE \(condition)", arguments)
    }

    static func filter(_ query: KeyQuery) throws -> (String, StatementArguments) {
        let plus = query.plus
        var condition = "\(plus)acct_id = ?"
        var arguments: StatementArguments = [query.account]
        if let groups = query.groups {
            condition += " AND \(plus)group_id IN (SELECT value FROM json_each(?))"
            arguments += [try StoredJSON.text(groups)]
        }
        if let keys = query.keys {
            condition += " AND substr(name, 1, instr(name || ?, ?) - 1) IN (SELECT value FROM json_each(?))"
            arguments += [Sobject.rotationMark, Sobject.rotationMark, try StoredJSON.text(keys)]
        }
        if !query.showsDeleted { condition += " AND \(DeletionSchedule.isNotDeleted)" }
        let nameColumn = query.showsDeleted ? "json_extract(attributes, '$.name')" : "name"
        for (column, value) in [
            (nameColumn, query.name), ("group_id", query.groupID), ("obj_type", query.objType?.rawValue),
        ] {
            guard let value else { continue }
            condition += " AND \(plus)\(column) = ?"
            arguments += [value]
        }
        if !query.showsDestroyed {
            condition += " AND json_extract(attributes, '$.state') IS NOT ?"
            arguments += [ObjectState.destroyed.rawValue]
        }
        if let label = query.label {
            condition += """
                 AND kid IN (
                    SELECT kid FROM sobject_metadata WHERE key IN (?, ?) AND value IN (?, ?)
                    UNION ALL
                    SELECT kid FROM sobject AS named WHERE acct_id = ? AND name = ? AND NOT EXISTS (
                        SELECT 1 FROM sobject_metadata WHERE kid = named.kid AND key = ?))
                """
            let key = PKCS11Metadata.label
            let coded = PercentCoding.encode(label.utf8)
            arguments += [key, PKCS11Metadata.publicLabel, label, coded, query.account, label, key]
        }
        if let id = query.pkcs11ID {
            condition += " AND pkcs11_id = ?"
            arguments += [Data(id)]
        }
        if let creator = query.creator {
            condition += """
                 AND ? IN (json_extract(attributes, '$.creator.app'), json_extract(attributes, '$.creator.user'))
                """
            arguments += [creator]
        }
        if let filter = query.filter {
            condition += " AND \(filter.condition)"
            arguments += StatementArguments(filter.arguments)
        }
        for (key, value) in query.customMetadata {
            condition += " AND kid IN (SELECT kid FROM sobject_metadata WHERE key = ? AND value = ?)"
            arguments += [key, value]
        }
        return (condition, arguments)
    }
}
