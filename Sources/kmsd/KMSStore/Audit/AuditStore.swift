internal import FortanixAPI
internal import FoundationEssentials
package import GRDB
internal import KMSModel

/// The audit table. Records are appended, and leave it for archives; triggers refuse everything else.
package enum AuditStore {
    /// A row with its place in the chain.
    package struct Entry: Sendable {
        package var sequence: Int64
        /// The record's JSON, exactly the bytes that the chain covers.
        package var record: String
        package var chain: [UInt8]
    }

    /// A record that is to be appended.
    struct NewEntry {
        var record: UnsettledRecord
        var chain: [UInt8]
    }

    /// Appends entries and moves the head from `old` to `new`, in the caller's transaction.
    ///
    /// - Parameter known: blocks that these entries make whole.
    /// - Returns: false, with nothing done, when the head is not where it was expected.
    static func append(
        _ entries: [NewEntry], from old: AuditHead, to new: AuditHead, filling known: [AuditBlock], in db: Database
    ) throws -> Bool {
        let move = try DirectStatement(
            """
            UPDATE audit_head SET count = ?, chain = ?, position = ?, mac = ?
            WHERE count = ? AND chain = ? AND position = ? AND mac = ?
            """, in: db)
        let moved = try move.run(
            .integer(new.count), .blob(new.chain), .integer(new.position), .blob(new.mac),
            .integer(old.count), .blob(old.chain), .integer(old.position), .blob(old.mac))
        guard moved == 1 else { return false }
        let insert = try DirectStatement(
            """
            INSERT INTO audit (sequence, time, action_type, actor_id, object_id, record, chain)
            VALUES (?, ?, ?, ?, ?, ?, ?)
            """, in: db)
        for (sequence, entry) in zip((old.count + 1)..., entries) {
            try insert.run(
                .integer(sequence), .integer(entry.record.time.seconds), .text(entry.record.traits.action),
                .text(entry.record.traits.actor), .text(entry.record.traits.object), .utf8(entry.record.json),
                .blob(entry.chain))
        }
        let blocks = AuditIndex.blocks(from: old.count, to: new.count)
        if blocks > 0 { try AuditIndex.extend(by: blocks + 1, known: known, in: db) }
        return true
    }

    /// nil in a database that a kmsd without such a head wrote last.
    package static func head(in db: Database) throws -> AuditHead? {
        try Row.fetchOne(try db.cachedStatement(sql: "SELECT count, chain, position, mac FROM audit_head")).map {
            row in
            AuditHead(
                count: row[0], chain: Array(row[1] as Data), position: row[2], mac: Array(row[3] as Data))
        }
    }

    package static func makeHead(_ head: AuditHead, in db: Database) throws {
        try db.execute(
            sql: "INSERT INTO audit_head (id, count, chain, mac) VALUES (1, ?, ?, ?)",
            arguments: [head.count, Data(head.chain), Data(head.mac)])
    }

    /// The last row of the table itself.
    package static func last(in db: Database) throws -> Entry? {
        try Row.fetchOne(db, sql: "SELECT * FROM audit ORDER BY sequence DESC LIMIT 1").map(entry)
    }

    /// The whole table from its beginning, one entry at a time.
    ///
    /// - Parameter body: gets the entry, and whether the columns that queries look at say what its record says.
    package static func forEach(
        of table: String = "audit", through last: Int64 = .max, in db: Database,
        _ body: (Entry, _ columnsFit: Bool) throws -> Void
    ) throws {
        let rows = try Row.fetchCursor(
            db,
            sql: """
                SELECT sequence, record, chain,
                    CASE WHEN json_valid(record) THEN action_type IS json_extract(record, '$.action_type')
                        AND actor_id IS json_extract(record, '$.actor_id')
                        AND object_id IS json_extract(record, '$.object_id')
                        AND time IS CAST(strftime('%s', json_extract(record, '$.time')) AS INTEGER)
                    ELSE 0 END AS fits
                FROM \(table) WHERE sequence <= ? ORDER BY sequence
                """, arguments: [last])
        while let row = try rows.next() { try body(entry(row), row["fits"] ?? false) }
    }

    private static func entry(_ row: Row) -> Entry {
        Entry(sequence: row["sequence"], record: row["record"], chain: Array(row["chain"] as Data))
    }
}
