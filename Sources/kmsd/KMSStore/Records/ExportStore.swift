internal import FortanixAPI
package import GRDB
internal import KMSModel

/// The queries of `kmsd allow-export`. They do not decode whole objects, because a running server waits for their
/// transaction.
package enum ExportStore {
    /// An object with a sealed value: a private key, a secret key, a secret or an opaque object.
    package struct Key: Sendable {
        package let kid: String
        package let name: String
        package let account: String
        package let group: String
        fileprivate let operations: KeyOperations

        package var isExportable: Bool { operations.contains(.export) }

        /// The audit record of what `kmsd allow-export` has done, such as "added EXPORT to".
        package func event(_ action: String, isOpening: Bool) -> AuditEvent {
            var event = AuditEvent(system: "kmsd allow-export \(action) \(name.quoted)")
            event.acctID = account
            event.severity = isOpening ? .warning : .info
            return event.about(.securityObject, kid, named: name, groups: [group])
        }
    }

    /// What a name on the command line refers to.
    package enum Scope: String, Sendable {
        case group, key

        fileprivate var table: String { self == .group ? "\"group\"" : "sobject" }
        fileprivate var column: String { self == .group ? "group_id" : "kid" }
    }

    /// The IDs of the groups or objects with this ID or, failing that, this name, in all accounts.
    package static func ids(of scope: Scope, named name: String, in db: Database) throws -> [String] {
        let select = "SELECT \(scope.column) FROM \(scope.table) WHERE "
        let byID = try db.cachedStatement(sql: select + "\(scope.column) = ?")
        if let id = try String.fetchOne(byID, arguments: [name.lowercased()]) { return [id] }
        // The index of names begins with the account.
        let byName = try db.cachedStatement(sql: select + "acct_id IN (SELECT acct_id FROM account) AND name = ?")
        return try String.fetchAll(byName, arguments: [name]).sorted()
    }

    /// The keys of a group, or one key. Certificates, public keys and destroyed objects are omitted.
    package static func keys(of scope: Scope, id: String, in db: Database) throws -> [Key] {
        try keys(of: scope, id: id, where: DeletionSchedule.hasSecret, in: db)
    }

    private static func keys(of scope: Scope, id: String, where condition: String, in db: Database) throws -> [Key] {
        let statement = try db.cachedStatement(
            sql: """
                SELECT kid, attributes ->> '$.name', acct_id, group_id, json_extract(attributes, '$.key_ops') FROM sobject
                WHERE \(scope.column) = ? AND \(condition) ORDER BY name
                """)
        return try Row.fetchAll(statement, arguments: [id]).map { row in
            let operations = try StoredJSON.value(KeyOperations.self, (row[4] as String?) ?? "[]")
            return Key(kid: row[0], name: row[1], account: row[2], group: row[3], operations: operations)
        }
    }

    /// Adds or removes EXPORT. Either way the key has been exportable, so `never_exportable` becomes false.
    package static func setExportable(_ isExportable: Bool, _ key: Key, in db: Database) throws {
        var operations = key.operations.values
        if isExportable { operations.insert(.export) } else { operations.remove(.export) }
        let statement = try db.cachedStatement(
            sql: """
                UPDATE sobject
                SET attributes = json_set(attributes, '$.key_ops', json(?), '$.never_exportable', json('false'))
                WHERE kid = ?
                """)
        try statement.execute(arguments: [try StoredJSON.text(KeyOperations(operations)), key.kid])
    }

    /// Those of these keys that have EXPORT. A deleted key counts, because it can be restored.
    package static func exportable(among kids: some Sequence<String>, in db: Database) throws -> [Key] {
        try kids.flatMap { try keys(of: .key, id: $0, where: "sealed_value IS NOT NULL", in: db) }.filter(
            \.isExportable)
    }

    /// The keys that still have EXPORT from the command, in any group, sorted by name.
    package static func stillAllowed(in db: Database) throws -> [Key] {
        try exportable(among: AllowedExports(in: db).ends.keys, in: db)
            .sorted { ($0.name, $0.kid) < ($1.name, $1.kid) }
    }

    /// The apps that can export any of these keys, sorted by name.
    package static func exportingApps(of keys: [Key], _ allowed: AllowedExports, in db: Database) throws -> [AppRecord]
    {
        let groups = Set(keys.map(\.group))
        let unlimited = Set(keys.filter { allowed.ends[$0.kid, default: nil] == nil }.map(\.group))
        let members = try db.cachedStatement(sql: "SELECT app_id FROM app_group WHERE group_id = ?")
        let ids = Set(try groups.flatMap { try String.fetchAll(members, arguments: [$0]) })
        let apps = try ids.compactMap { try AppStore.find(id: $0, in: db) }.filter { app in
            app.groups.contains { group, granted in
                granted == nil ? unlimited.contains(group) : groups.contains(group) && app.namesExport(in: group)
            }
        }
        return apps.sorted { $0.name < $1.name }
    }
}

extension AppRecord {
    func namesExport(in group: String) -> Bool { groups[group]??.contains(.export) == true }
}
