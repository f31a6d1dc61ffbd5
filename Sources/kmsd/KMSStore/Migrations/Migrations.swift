package import GRDB

/// The schema's history. Append only: a migration that was released is never changed.
package enum Migrations {
    package static var all: DatabaseMigrator {
        var migrator = DatabaseMigrator()
        migrator.registerMigration("1: accounts, users, groups, apps, objects, audit") { db in
            try db.execute(sql: first)
        }
        migrator.registerMigration("2: metadata that can be looked up") { db in
            try db.execute(sql: second)
        }
        migrator.registerMigration("3: roles of users, credentials and addresses of apps", migrate: Migrations.rights)
        migrator.registerMigration("4: plugins and approval requests", migrate: Migrations.plugins)
        migrator.registerMigration("5: head of the audit log", migrate: Migrations.storage)
        migrator.registerMigration("6: journal of the audit log", migrate: Migrations.journal)
        // The database itself stays as it is: an older kmsd, which cannot read the journal, shall refuse it.
        migrator.registerMigration("7: several records in a line of the journal") { _ in }
        migrator.registerMigration("8: index of the audit log", migrate: Migrations.auditIndex)
        migrator.registerMigration("9: archives of the audit log", migrate: Migrations.archives)
        migrator.registerMigration(usageName, migrate: Migrations.usage)
        migrator.registerMigration("11: index for counts of objects", migrate: Migrations.counts)
        migrator.registerMigration("12: totals of uses", migrate: Migrations.usageTotals)
        migrator.registerMigration("13: index for apps of groups") { db in
            try db.execute(sql: "CREATE INDEX app_group_by_group ON app_group (group_id)")
        }
        migrator.registerMigration("14: ends of objects", migrate: Migrations.ends)
        migrator.registerMigration("15: second factors", migrate: Migrations.totp)
        migrator.registerMigration("16: index of scheduled deletions", migrate: Migrations.scheduledDeletions)
        migrator.registerMigration("17: erasure of delivered results", migrate: Migrations.deliveredResults)
        migrator.registerMigration("18: passwords that administrators chose", migrate: Migrations.passwords)
        migrator.registerMigration("19: management records", migrate: Migrations.managementRecords)
        // An older kmsd would take the new sealed check for that of another master key.
        migrator.registerMigration("20: authenticated backups") { _ in }
        migrator.registerMigration("21: authenticated rows and revocations", migrate: Migrations.rowMACs)
        migrator.registerMigration("22: CKA_IDs", migrate: Migrations.pkcs11IDs)
        migrator.registerMigration("23: positions of objects in the audit log", migrate: Migrations.keyPositions)
        return migrator
    }

    private static var usageName: String { "10: tally of uses" }

    /// Before they are applied: what takes more than a moment; nil: nothing.
    static func longWork(in db: Database) throws -> String? {
        guard try !all.appliedIdentifiers(db).contains(usageName), try db.tableExists("audit"),
            let log = try AuditIndex.range(in: db), case let records = log.upperBound - log.lowerBound, records > 50_000
        else { return nil }
        return "building key usage statistics from \(records) audit records (a one-time upgrade step)"
    }

    /// `sealed` columns hold AES-256-GCM boxes, `attributes` and `record` the API's JSON without any key material.
    private static var first: String {
        """
        CREATE TABLE setting (name TEXT PRIMARY KEY, value BLOB NOT NULL) STRICT, WITHOUT ROWID;
        CREATE TABLE tls_identity (
            name TEXT PRIMARY KEY, certificate BLOB NOT NULL, sealed_key BLOB NOT NULL
        ) STRICT, WITHOUT ROWID;
        CREATE TABLE account (acct_id TEXT PRIMARY KEY, name TEXT NOT NULL, created_at INTEGER NOT NULL) STRICT;
        CREATE TABLE user (
            user_id TEXT PRIMARY KEY, acct_id TEXT NOT NULL REFERENCES account, email TEXT NOT NULL UNIQUE,
            password_hash TEXT NOT NULL, created_at INTEGER NOT NULL
        ) STRICT;
        CREATE TABLE "group" (
            group_id TEXT PRIMARY KEY, acct_id TEXT NOT NULL REFERENCES account, name TEXT NOT NULL,
            description TEXT, created_at INTEGER NOT NULL, creator TEXT NOT NULL, UNIQUE (acct_id, name)
        ) STRICT;
        CREATE TABLE app (
            app_id TEXT PRIMARY KEY, acct_id TEXT NOT NULL REFERENCES account, name TEXT NOT NULL, description TEXT,
            app_type TEXT, interface TEXT, enabled INTEGER NOT NULL, default_group TEXT REFERENCES "group",
            created_at INTEGER NOT NULL, secret_hash BLOB NOT NULL, sealed_secret BLOB NOT NULL, UNIQUE (acct_id, name)
        ) STRICT;
        CREATE TABLE app_group (
            app_id TEXT NOT NULL REFERENCES app ON DELETE CASCADE, group_id TEXT NOT NULL REFERENCES "group",
            permissions TEXT, PRIMARY KEY (app_id, group_id)
        ) STRICT, WITHOUT ROWID;
        CREATE TABLE sobject (
            kid TEXT PRIMARY KEY, acct_id TEXT NOT NULL REFERENCES account, group_id TEXT NOT NULL REFERENCES "group",
            name TEXT NOT NULL, obj_type TEXT NOT NULL, attributes TEXT NOT NULL, sealed_value BLOB,
            UNIQUE (acct_id, name)
        ) STRICT;
        CREATE INDEX sobject_by_group ON sobject (group_id);
        CREATE TABLE audit (
            sequence INTEGER PRIMARY KEY, time INTEGER NOT NULL, action_type TEXT NOT NULL,
            actor_id TEXT, object_id TEXT, record TEXT NOT NULL, chain BLOB NOT NULL
        ) STRICT;
        CREATE INDEX audit_by_object ON audit (object_id, sequence);
        CREATE TRIGGER audit_no_update BEFORE UPDATE ON audit
            BEGIN SELECT RAISE(ABORT, 'the audit log is append-only'); END;
        CREATE TRIGGER audit_no_delete BEFORE DELETE ON audit
            BEGIN SELECT RAISE(ABORT, 'the audit log is append-only'); END;
        """
    }

    /// A copy of every object's `custom_metadata`, because programs look for PKCS#11 labels and ids: without it a
    /// listing reads the JSON of all objects. Triggers keep it, so that no statement can forget it.
    private static var second: String {
        """
        CREATE TABLE sobject_metadata (
            kid TEXT NOT NULL REFERENCES sobject ON DELETE CASCADE, key TEXT NOT NULL, value TEXT NOT NULL,
            PRIMARY KEY (kid, key)
        ) STRICT, WITHOUT ROWID;
        CREATE INDEX sobject_metadata_by_value ON sobject_metadata (key, value);
        INSERT INTO sobject_metadata (kid, key, value)
            SELECT sobject.kid, entry.key, entry.value
            FROM sobject, json_each(sobject.attributes, '$.custom_metadata') AS entry;
        CREATE TRIGGER sobject_metadata_insert AFTER INSERT ON sobject BEGIN
            INSERT INTO sobject_metadata (kid, key, value)
                SELECT new.kid, entry.key, entry.value
                FROM json_each(new.attributes, '$.custom_metadata') AS entry;
        END;
        CREATE TRIGGER sobject_metadata_update AFTER UPDATE OF attributes ON sobject
            WHEN json_extract(old.attributes, '$.custom_metadata')
                IS NOT json_extract(new.attributes, '$.custom_metadata')
        BEGIN
            DELETE FROM sobject_metadata WHERE kid = new.kid;
            INSERT INTO sobject_metadata (kid, key, value)
                SELECT new.kid, entry.key, entry.value
                FROM json_each(new.attributes, '$.custom_metadata') AS entry;
        END;
        CREATE INDEX sobject_by_kid ON sobject (acct_id, kid, group_id);
        """
    }
}
