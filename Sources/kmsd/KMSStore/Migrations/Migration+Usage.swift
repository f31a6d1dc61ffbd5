internal import GRDB

extension Migrations {
    /// How often who used what (`UsageTally`), counted from the audit log.
    ///
    /// `usage` has a row for each object and actor; the points have its hours and its days.
    static func usage(_ db: Database) throws {
        try db.execute(
            sql: """
                CREATE TABLE usage (
                    usage_id INTEGER PRIMARY KEY, acct_id TEXT NOT NULL, group_id TEXT NOT NULL, object_id TEXT NOT NULL,
                    actor_id TEXT NOT NULL, count INTEGER NOT NULL, last INTEGER NOT NULL,
                    UNIQUE (object_id, actor_id, group_id, acct_id)
                ) STRICT;
                CREATE INDEX usage_by_actor ON usage (acct_id, actor_id, object_id);
                CREATE INDEX usage_by_group ON usage (acct_id, group_id, object_id);
                CREATE TABLE usage_point (
                    usage_id INTEGER NOT NULL, length INTEGER NOT NULL, start INTEGER NOT NULL,
                    count INTEGER NOT NULL, PRIMARY KEY (usage_id, length, start)
                ) STRICT, WITHOUT ROWID;
                DELETE FROM setting WHERE name = 'operation-tally';
                """)
        try UsageHistory.fill(in: db)
    }
}
