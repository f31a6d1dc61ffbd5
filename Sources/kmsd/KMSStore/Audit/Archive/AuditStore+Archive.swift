internal import CStorage
package import GRDB

/// The old end of the audit table: what leaves it for an archive.
extension AuditStore {
    /// nil while no record has been archived.
    package static func link(in db: Database) throws -> AuditLink? {
        var found: AuditLink?
        // `verify` and `archive-log` also read schemas that lack the last columns.
        try DirectStatement("SELECT * FROM audit_link", in: db).forEach([]) { row in
            var link = AuditLink()
            link.deleted = mark(row, at: 1)
            link.archived = mark(row, at: 3)
            link.removed = mark(row, at: 5)
            link.mac = Array(row.bytes(7))
            if row.columnCount > 8 {
                link.management = ManagementLink(
                    copied: row.integer(8), expired: mark(row, at: 9), last: mark(row, at: 11))
            }
            found = link
        }
        return found
    }

    static func setLink(_ link: AuditLink, in db: Database) throws {
        try DirectStatement(
            """
            INSERT OR REPLACE INTO audit_link (id, deleted, deleted_chain, archived, archived_chain, removed, removed_chain, mac)
            VALUES (1, ?, ?, ?, ?, ?, ?, ?)
            """, in: db
        )
        .run(
            .integer(link.deleted.sequence), .blob(link.deleted.chain), .integer(link.archived.sequence),
            .blob(link.archived.chain), .integer(link.removed.sequence), .blob(link.removed.chain), .blob(link.mac))
        let management: ManagementLink = link.management
        guard management != ManagementLink() else { return }
        try DirectStatement(
            "UPDATE audit_link SET copied = ?, expired = ?, expired_chain = ?, last_copy = ?, last_copy_chain = ?",
            in: db
        )
        .run(
            .integer(management.copied), .integer(management.expired.sequence), .blob(management.expired.chain),
            .integer(management.last.sequence), .blob(management.last.chain))
    }

    private static func mark(_ row: DirectStatement.Row, at column: Int32) -> AuditLink.Mark {
        AuditLink.Mark(sequence: row.integer(column), chain: Array(row.bytes(column + 1)))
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
        var found: AuditLink.Mark?
        try DirectStatement(
            "SELECT sequence, chain FROM audit WHERE sequence <= ? ORDER BY sequence DESC LIMIT 1", in: db
        )
        .forEach([.integer(sequence)]) { found = mark($0, at: 0) }
        return found
    }

    /// When the first record after `sequence` was made, in seconds since 1970.
    package static func time(after sequence: Int64, in db: Database) throws -> Int64? {
        try Int64.fetchOne(
            db, sql: "SELECT time FROM audit WHERE sequence > ? ORDER BY sequence LIMIT 1", arguments: [sequence])
    }

    /// The last record in a part of the log that was made before `time`.
    package static func last(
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

    /// Removes rows that kmsd has not written, and that would be in the way of its next records.
    static func remove(after sequence: Int64, in db: Database) throws {
        try runWithoutTriggers("DELETE FROM audit WHERE sequence > ?", sequence, in: db)
    }

    /// Stores a link, and removes the records before its border.
    ///
    /// The statement has the condition of the trigger that guards the table. It runs without that trigger, which would make
    /// SQLite look up each row twice more.
    static func remove(to link: AuditLink, in db: Database) throws {
        try setLink(link, in: db)
        try runWithoutTriggers("DELETE FROM audit WHERE sequence <= ?", link.removed.sequence, in: db)
    }

    private static func runWithoutTriggers(_ sql: String, _ sequence: Int64, in db: Database) throws {
        _ = CSQLite_set_triggers(db.sqliteConnection, 0)
        defer { _ = CSQLite_set_triggers(db.sqliteConnection, 1) }
        try DirectStatement(sql, in: db).run(.integer(sequence))
    }
}
