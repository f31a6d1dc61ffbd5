// SPDX-License-Identifier: Apache-2.0
internal import GRDB

/// A search among the management records that are older than the audit table. They are few, so it needs no block index.
struct ManagementSearch {
    private let db: Database
    private let filter: AuditStore.Filter
    private var condition: String = "sequence BETWEEN ? AND ? AND time BETWEEN ? AND ?"
    private var arguments: StatementArguments

    /// Returns nil if no such record can match.
    init?(_ filter: AuditStore.Filter, in db: Database) throws {
        guard let removed = try AuditStore.link(in: db)?.removed.sequence, removed > 0,
            let sequences = filter.sequences(of: 1...removed), let times = filter.times,
            let newest = try Int64.fetchOne(db, sql: "SELECT max(time) FROM audit_management"),
            newest >= times.lowerBound
        else { return nil }
        self.db = db
        self.filter = filter
        arguments = [sequences.lowerBound, sequences.upperBound, times.lowerBound, times.upperBound]
        require("object_id = ?", filter.objectID)
        require("actor_id = ?", filter.actorID)
        require("action_type = ?", filter.actionType)
        require("\(Self.field("severity")) = ?", filter.severity)
        require("lower(\(Self.field("actor_type"))) = ?", filter.actorType?.lowercased())
        require(
            "ifnull(\(Self.field("acct_id")), \(Self.field("actor_type"))) IN (?, '\(AuditEvent.systemActor)')",
            filter.account)
        require(
            "EXISTS (SELECT 1 FROM json_each(record, '$.group_ids') WHERE value IN (SELECT value FROM json_each(?)))",
            try filter.groups.map { try StoredJSON.text($0) })
    }

    private static func field(_ name: String) -> String { "json_extract(record, '$.\(name)')" }

    private mutating func require(_ test: String, _ value: String?) {
        guard let value else { return }
        condition += " AND " + test
        arguments += [value]
    }

    /// - Parameter body: gets the newest record first, and returns whether it wants another one.
    func forEach(_ body: (AuditStore.Hit) throws -> Bool) throws {
        let rows: RowCursor = try Row.fetchCursor(
            db,
            sql: """
                SELECT sequence, json(record) FROM audit_management WHERE \(condition)
                ORDER BY sequence DESC LIMIT ? OFFSET ?
                """,
            arguments: arguments + [filter.size, filter.from])
        while let row = try rows.next(), try body(AuditStore.Hit(sequence: row[0], json: row[1])) {}
    }

    func forEachTotal(_ body: (_ object: String?, _ actor: String?, _ count: Int, _ failed: Int) -> Void) throws {
        let rows: RowCursor = try Row.fetchCursor(
            db,
            sql: """
                SELECT object_id, actor_id, count(*), sum(\(Self.field("severity")) IS NOT 'INFO')
                FROM audit_management WHERE \(condition) GROUP BY object_id, actor_id
                """,
            arguments: arguments)
        while let row = try rows.next() { body(row[0], row[1], row[2], row[3]) }
    }
}
