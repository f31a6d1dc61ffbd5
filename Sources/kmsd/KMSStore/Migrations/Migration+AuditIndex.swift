internal import GRDB

extension Migrations {
    /// The audit log's own index (`AuditIndex`) in place of SQLite's. Who opens the database to serve it fills it.
    static func auditIndex(_ db: Database) throws {
        try db.execute(
            sql: """
                DROP INDEX audit_by_object;
                CREATE TABLE audit_block (
                    number INTEGER PRIMARY KEY, oldest INTEGER NOT NULL, newest INTEGER NOT NULL
                ) STRICT;
                CREATE TABLE audit_trait (
                    block INTEGER NOT NULL REFERENCES audit_block ON DELETE CASCADE, name TEXT NOT NULL,
                    value TEXT NOT NULL, places BLOB NOT NULL, PRIMARY KEY (block, name, value)
                ) STRICT, WITHOUT ROWID;
                """)
    }
}
