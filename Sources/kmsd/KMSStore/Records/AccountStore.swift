package import FortanixAPI
package import GRDB
internal import KMSModel

/// Accounts: `kmsd init` makes the first, its administrators make others.
package enum AccountStore {
    package static func insert(_ account: Account, in db: Database) throws {
        try db.execute(
            sql: """
                INSERT INTO account (acct_id, name, created_at, description, custom_metadata, totp_required)
                VALUES (?, ?, ?, ?, ?, ?)
                """,
            arguments: [
                account.acctID, account.name, account.createdAt?.seconds ?? 0, account.description,
                try metadata(account), account.totpRequired ?? false,
            ])
    }

    package static func update(_ account: Account, in db: Database) throws {
        try db.execute(
            sql:
                "UPDATE account SET name = ?, description = ?, custom_metadata = ?, totp_required = ? WHERE acct_id = ?",
            arguments: [
                account.name, account.description, try metadata(account), account.totpRequired ?? false, account.acctID,
            ])
    }

    /// - Throws: `KMSError` 409 while the account holds anything but the one who deletes it.
    package static func delete(_ id: String, in db: Database) throws {
        let usage = try usage(of: id, in: db)
        guard usage.numGroup == 0, usage.numApp == 0, usage.numSobj == 0, usage.numPlugin == 0, usage.numUser <= 1
        else {
            throw KMSError.conflict(
                "The account has \(usage.numGroup) group(s), \(usage.numApp) app(s), \(usage.numSobj) security "
                    + "object(s), \(usage.numPlugin) plugin(s) and \(usage.numUser) user(s); delete them first, "
                    + "except your own user")
        }
        try db.execute(sql: "DELETE FROM approval_request WHERE acct_id = ?", arguments: [id])
        try db.execute(sql: "DELETE FROM member WHERE acct_id = ?", arguments: [id])
        try db.execute(sql: "DELETE FROM account WHERE acct_id = ?", arguments: [id])
    }

    package static func usage(of id: String, in db: Database) throws -> AccountUsage {
        func count(_ table: String, where condition: String = "1") throws -> Int {
            try Int.fetchOne(
                db, sql: "SELECT count(*) FROM \(table) WHERE acct_id = ? AND \(condition)", arguments: [id]) ?? 0
        }
        return AccountUsage(
            numOperations: try UsageStore.operations(account: id, in: db), numApp: try count("app"),
            numGroup: try count("\"group\""),
            numSobj: try count("sobject INDEXED BY sobject_by_facts", where: DeletionSchedule.isNotDeleted),
            numPlugin: try count("plugin"), numUser: try count("member"))
    }

    package static func find(id: String, in db: Database) throws -> Account? {
        try Row.fetchOne(db, sql: "SELECT * FROM account WHERE acct_id = ?", arguments: [id]).map(account)
    }

    /// By name.
    package static func ids(in db: Database) throws -> [String] {
        try String.fetchAll(db, sql: "SELECT acct_id FROM account ORDER BY name")
    }

    private static func account(_ row: Row) throws -> Account {
        var account = Account(
            acctID: row["acct_id"], name: row["name"], createdAt: Timestamp(seconds: row["created_at"]))
        account.description = row["description"]
        account.totpRequired = row["totp_required"]
        let metadata: String? = row["custom_metadata"]
        account.customMetadata = try metadata.map {
            try StoredJSON.value([String: String].self, $0)
        }
        return account
    }

    private static func metadata(_ account: Account) throws -> String? {
        try account.customMetadata.map { try StoredJSON.text($0) }
    }
}
