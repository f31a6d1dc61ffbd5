internal import GRDB

extension Migrations {
    /// The tally of uses added up for each actor and for each group, whatever was used (`UsageTally`): a chart of all apps
    /// or all groups need not read what each of them did with each object.
    static func usageTotals(_ db: Database) throws {
        try db.execute(
            sql: """
                CREATE TABLE usage_total (
                    total_id INTEGER PRIMARY KEY, acct_id TEXT NOT NULL, actor_id TEXT NOT NULL, group_id TEXT NOT NULL,
                    count INTEGER NOT NULL, last INTEGER NOT NULL, UNIQUE (acct_id, actor_id, group_id)
                ) STRICT;
                CREATE TABLE usage_total_point (
                    total_id INTEGER NOT NULL, length INTEGER NOT NULL, start INTEGER NOT NULL,
                    count INTEGER NOT NULL, PRIMARY KEY (total_id, length, start)
                ) STRICT, WITHOUT ROWID;
                INSERT INTO usage_total (acct_id, actor_id, group_id, count, last)
                    SELECT acct_id, actor_id, '', sum(count), max(last) FROM usage GROUP BY acct_id, actor_id;
                INSERT INTO usage_total (acct_id, actor_id, group_id, count, last)
                    SELECT acct_id, '', group_id, sum(count), max(last) FROM usage WHERE group_id <> ''
                    GROUP BY acct_id, group_id;
                INSERT INTO usage_total_point (total_id, length, start, count)
                    SELECT total_id, length, start, sum(usage_point.count)
                    FROM usage CROSS JOIN usage_total ON usage_total.acct_id = usage.acct_id
                        AND usage_total.actor_id IN ('', usage.actor_id)
                        AND usage_total.group_id IN ('', usage.group_id)
                    CROSS JOIN usage_point ON usage_point.usage_id = usage.usage_id
                    GROUP BY total_id, length, start;
                """)
    }
}
