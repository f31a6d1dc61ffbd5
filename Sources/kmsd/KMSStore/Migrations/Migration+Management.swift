// SPDX-License-Identifier: Apache-2.0
internal import GRDB

extension Migrations {
    /// The table of `ManagementStore`, and its borders. The server fills it from the archives, and rebuilds the index with
    /// each record's kind.
    static func managementRecords(_ db: Database) throws {
        try db.execute(
            sql: """
                ALTER TABLE audit_link ADD COLUMN copied INTEGER NOT NULL DEFAULT 0;
                ALTER TABLE audit_link ADD COLUMN expired INTEGER NOT NULL DEFAULT 0;
                ALTER TABLE audit_link ADD COLUMN expired_chain BLOB NOT NULL DEFAULT x'';
                ALTER TABLE audit_link ADD COLUMN last_copy INTEGER NOT NULL DEFAULT 0;
                ALTER TABLE audit_link ADD COLUMN last_copy_chain BLOB NOT NULL DEFAULT x'';
                CREATE TABLE audit_management (
                    sequence INTEGER PRIMARY KEY, time INTEGER NOT NULL, action_type TEXT NOT NULL,
                    actor_id TEXT, object_id TEXT, record TEXT NOT NULL, chain BLOB NOT NULL
                ) STRICT;
                CREATE INDEX audit_management_by_object ON audit_management (object_id);
                CREATE INDEX audit_management_by_actor ON audit_management (actor_id);
                CREATE INDEX audit_management_by_time ON audit_management (time);
                CREATE TRIGGER audit_management_no_update BEFORE UPDATE ON audit_management
                    BEGIN SELECT RAISE(ABORT, 'the audit log is append-only'); END;
                CREATE TRIGGER audit_management_no_delete BEFORE DELETE ON audit_management
                    WHEN old.sequence > ifnull((SELECT expired FROM audit_link), 0)
                    BEGIN SELECT RAISE(ABORT, 'the audit log is append-only'); END;
                DELETE FROM audit_trait;
                DELETE FROM audit_block;
                """)
    }
}
