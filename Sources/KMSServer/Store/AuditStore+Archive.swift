internal import CSQLiteOptions
internal import FoundationEssentials
package import GRDB

/// The old end of the audit table: what leaves it for an archive.
extension AuditStore {
    /// nil while no record has been archived.
    package static func link(in db: Database) throws -> AuditLink? {
        try Row.fetchOne(db, sql: "SELECT * FROM audit_link").map { row in
            func mark(_ name: String) -> AuditLink.Mark {
                AuditLink.Mark(sequence: row[name], chain: Array(row[name + "_chain"] as Data))
            }
            var link = AuditLink()
            link.deleted = mark("deleted")
            link.archived = mark("archived")
            link.removed = mark("removed")
            link.mac = Array(row["mac"] as Data)
            return link
        }
    }

    static func setLink(_ link: AuditLink, in db: Database) throws {
        try db.execute(
            sql: """
                INSERT OR REPLACE INTO audit_link
                    (id, deleted, deleted_chain, archived, archived_chain, removed, removed_chain, mac)
                VALUES (1, ?, ?, ?, ?, ?, ?, ?)
                """,
            arguments: [
                link.deleted.sequence, Data(link.deleted.chain), link.archived.sequence, Data(link.archived.chain),
                link.removed.sequence, Data(link.removed.chain), Data(link.mac),
            ])
    }

    /// Entries from the one after `sequence`, in their order. The bytes are good until `body` returns.
    static func forEach(
        after sequence: Int64, through last: Int64, most: Int, in db: Database,
        _ body: (_ sequence: Int64, _ record: UnsafeRawBufferPointer, _ chain: UnsafeRawBufferPointer) throws -> Void
    ) throws {
        let query = try DirectStatement(
            "SELECT sequence, record, chain FROM audit WHERE sequence > ? AND sequence <= ? ORDER BY sequence LIMIT ?",
            in: db)
        try query.forEach([.integer(sequence), .integer(last), .integer(Int64(most))]) { row in
            try body(row.integer(0), row.bytes(1), row.bytes(2))
        }
    }

    /// The end of the last record up to `sequence`.
    static func mark(through sequence: Int64, in db: Database) throws -> AuditLink.Mark? {
        try Row.fetchOne(
            db, sql: "SELECT sequence, chain FROM audit WHERE sequence <= ? ORDER BY sequence DESC LIMIT 1",
            arguments: [sequence]
        ).map { AuditLink.Mark(sequence: $0[0], chain: Array($0[1] as Data)) }
    }

    /// When the first record after `sequence` was made, in seconds since 1970.
    static func time(after sequence: Int64, in db: Database) throws -> Int64? {
        try Int64.fetchOne(
            db, sql: "SELECT time FROM audit WHERE sequence > ? ORDER BY sequence LIMIT 1", arguments: [sequence])
    }

    /// The last record in a part of the log that was made before `time`.
    static func last(
        before time: Int64, after sequence: Int64, through last: Int64, in db: Database
    ) throws -> Int64? {
        try Int64.fetchOne(
            db,
            sql: """
                SELECT sequence FROM audit WHERE sequence > ? AND sequence <= ? AND time < ?
                ORDER BY sequence DESC LIMIT 1
                """,
            arguments: [sequence, last, time])
    }

    /// Removes what is before the border that `setLink` has moved.
    ///
    /// The statement has the condition of the trigger that guards the table. It runs without that trigger, which would make
    /// SQLite look up each row twice more.
    static func removeToBorder(in db: Database) throws {
        guard let border = try Int64.fetchOne(db, sql: "SELECT removed FROM audit_link") else { return }
        _ = CSQLite_set_triggers(db.sqliteConnection, 0)
        defer { _ = CSQLite_set_triggers(db.sqliteConnection, 1) }
        try db.execute(sql: "DELETE FROM audit WHERE sequence <= ?", arguments: [border])
    }
}
