internal import GRDB

extension Migrations {
    /// Where the log in the database goes on from archives (`AuditLink`). Only what is before that place may be deleted.
    static func archives(_ db: Database) throws {
        try db.execute(
            sql: """
                CREATE TABLE audit_link (
                    id INTEGER PRIMARY KEY CHECK (id = 1),
                    deleted INTEGER NOT NULL, deleted_chain BLOB NOT NULL,
                    archived INTEGER NOT NULL, archived_chain BLOB NOT NULL,
                    removed INTEGER NOT NULL, removed_chain BLOB NOT NULL,
                    mac BLOB NOT NULL
                ) STRICT;
                DROP TRIGGER audit_no_delete;
                CREATE TRIGGER audit_no_delete BEFORE DELETE ON audit
                    WHEN old.sequence > ifnull((SELECT removed FROM audit_link), 0)
                    BEGIN SELECT RAISE(ABORT, 'the audit log is append-only'); END;
                """)
    }
}
