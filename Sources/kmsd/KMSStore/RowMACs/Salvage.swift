// SPDX-License-Identifier: Apache-2.0
internal import FortanixAPI
internal import FoundationEssentials
package import GRDB
internal import KMSModel
internal import KMSSupport
internal import OpenSSLCrypto

/// Makes a damaged copy of a database usable. A damaged row grants nothing afterwards, and the other rows stay.
///
/// A row is deleted, unless keys or an approval policy depend on it. Such a row stays, in its most restrictive form.
package struct Salvage {
    /// A row that is damaged or missing.
    package struct Row: Hashable, Sendable {
        let table: String
        /// The columns of its primary key, with spaces between them.
        package let id: String

        package init(_ table: String, _ id: String) {
            self.table = table
            self.id = id
        }
    }

    private let keys: StoreKeys
    private let db: Database

    /// - Parameter db: a connection without foreign keys, and without the triggers that keep the MACs.
    package init(with keys: StoreKeys, in db: Database) {
        self.keys = keys
        self.db = db
    }

    /// - Returns: a line for each loss, and the revocations, which the caller must replay.
    package func run(_ rows: [Row]) throws -> (losses: [String], revocations: [Revocations.Entry]) {
        try keys.rows.addFunctions(to: db)
        try keys.chain.repairBorders(in: db)
        var seen: Set<Row> = []
        // A group needs its account.
        let ordered = rows.filter { $0.table == "account" } + rows.filter { $0.table != "account" }
        var losses = try ordered.filter { seen.insert($0).inserted }.compactMap(disarm)
        try deleteOrphans()
        let revocations = try keys.revocations.takeAll(from: db)
        try keys.rows.adoptRows(in: db)
        try keys.authenticateWrites(in: db)
        losses += try AccountStore.ids(in: db).compactMap(addAdministrator)
        return (losses, revocations)
    }

    private func disarm(_ row: Row) throws -> String? {
        guard let table = AuthenticatedTable.all.first(where: { $0.name == row.table }) else { return nil }
        let owner = String(row.id.prefix { $0 != " " })
        switch row.table {
        case "account": return try disarmAccount(row.id)
        case "group": return try disarmGroup(row.id)
        case "app": return try disarmApp(row.id)
        case "user", "totp": return try lockOut(owner)
        case "tls_identity": return try replaceTLSKeys(withCA: row.id != TLSIdentityStore.Name.server.rawValue)
        case "member":
            try db.execute(
                sql: "UPDATE member AS r SET enabled = 0, role = ? WHERE \(table.id("r")) = ?",
                arguments: [AccountRole.member.rawValue, row.id])
            return "user \(try name("email", "user", "user_id", owner)): disabled, and only a member"
        case "setting" where row.id.hasPrefix("suspended-vote:"):
            try db.execute(sql: "REPLACE INTO setting VALUES (?, zeroblob(32))", arguments: [row.id])
            return nil
        default: break
        }
        let label =
            row.table == "sobject" ? "object \(try name("name", "sobject", "kid", row.id))" : "a row of \(row.table)"
        try db.execute(sql: "DELETE FROM \"\(row.table)\" AS r WHERE \(table.id("r")) = ?", arguments: [row.id])
        guard row.id == SettingStore.Name.allowedExports.rawValue else {
            return "\(label) (\(row.id.quoted)): left out"
        }
        try changeKeys(where: "instr(attributes, ?)", "\"EXPORT\"") { object in
            object.keyOps.values.remove(.export)
            object.scheduledDeletion?.previous?.keyOps.values.remove(.export)
        }
        return "all keys: not exportable, because the record of kmsd allow-export is lost"
    }

    private func name(_ column: String, _ table: String, _ key: String, _ id: String) throws -> String {
        try (String.fetchOne(db, sql: "SELECT \(column) FROM \"\(table)\" WHERE \(key) = ?", arguments: [id]) ?? id)
            .quoted
    }

    private func disarmAccount(_ id: String) throws -> String {
        try db.execute(
            sql: """
                INSERT INTO account (acct_id, name, created_at, totp_required) VALUES (?1, ?1, 0, 1)
                ON CONFLICT DO UPDATE SET totp_required = 1, client_configurations = NULL
                """, arguments: [id])
        return "account \(try name("name", "account", "acct_id", id)): requires a second factor"
    }

    /// Its approval policy is unknown, so nobody can use its keys until an administrator decides.
    private func disarmGroup(_ id: String) throws -> String {
        try db.execute(
            sql: """
                INSERT INTO "group" (group_id, acct_id, name, created_at, creator)
                VALUES (?1, coalesce((SELECT acct_id FROM sobject WHERE group_id = ?1), (SELECT min(acct_id) FROM account)), ?1, 0, '')
                ON CONFLICT (group_id) DO UPDATE
                SET acct_id = excluded.acct_id, client_configurations = NULL, approval_policy = NULL
                """, arguments: [id])
        try changeKeys(where: "group_id = ?", id) { object in
            object.enabled = false
            object.scheduledDeletion?.wasEnabled = false
        }
        return "group \(try name("name", "group", "group_id", id)): its keys are disabled; set its approval policy "
            + "again if it had one, and then enable them"
    }

    private func changeKeys(where condition: String, _ argument: String, _ change: (inout Sobject) -> Void) throws {
        for row in try GRDB.Row.fetchAll(db, sql: "SELECT * FROM sobject WHERE \(condition)", arguments: [argument]) {
            // What cannot be read is a damaged row itself.
            guard var object = try? KeyStore.record(row).object else { continue }
            change(&object)
            object.lastusedAt = nil
            try db.execute(
                sql: "UPDATE sobject SET attributes = ? WHERE kid = ?",
                arguments: [try StoredJSON.text(object), row["kid"] as String])
        }
    }

    private func disarmApp(_ id: String) throws -> String {
        let secret = Base64URL.text(try keys.engine.randomBytes(AppRequest.defaultSecretSize))
        try db.execute(
            sql: """
                UPDATE app SET enabled = 0, role = 'crypto', default_group = NULL, ip_addresses = NULL, credential = NULL,
                    client_configurations = NULL, certificate_hash = NULL, previous_hash = NULL, previous_until = NULL,
                    secret_hash = ?, sealed_secret = ?
                WHERE app_id = ?;
                DELETE FROM app_group WHERE app_id = ?
                """,
            arguments: [
                Data(try keys.engine.digest(Data(secret.utf8), .sha256)),
                Data(try keys.engine.seal(Secret(secret), as: .appSecret(id: id))), id, id,
            ])
        return "app \(try name("name", "app", "app_id", id)): disabled, without its credential and its permissions"
    }

    private func lockOut(_ user: String) throws -> String {
        try db.execute(sql: "DELETE FROM totp WHERE user_id = ?", arguments: [user])
        try UserStore.setPassword(of: user, hash: UserStore.lockedHash, in: db)
        return "user \(try name("email", "user", "user_id", user)): locked out until you run kmsd reset-password"
    }

    /// A start certifies the server's key for the right names.
    private func replaceTLSKeys(withCA: Bool) throws -> String {
        let stored = try TLSIdentityStore.find(.authority, in: db)
        let old = stored.flatMap { try? ServerIdentity(opening: $0, .authority, by: keys.engine) }
        let intact = withCA ? nil : old.map(CertificateAuthority.init)
        let authority = try intact ?? CertificateAuthority.make(in: keys.engine.context)
        try db.execute(sql: "DELETE FROM tls_identity")
        try TLSIdentityStore.set(.authority, try authority.identity.sealed(.authority, by: keys.engine), in: db)
        try TLSIdentityStore.set(
            .server, try authority.issue(for: ServerNames([])).sealed(.server, by: keys.engine), in: db)
        return intact == nil ? "kmsd's CA: replaced; give every client the new ca.pem" : "kmsd's TLS key: replaced"
    }

    /// Deletes the rows that refer to a missing one, and then those that referred to them.
    private func deleteOrphans() throws {
        let tables = try String.fetchAll(db, sql: "SELECT name FROM sqlite_master WHERE type = 'table'")
        var statements: [String] = []
        for table in tables {
            for key in try db.foreignKeys(on: table) {
                let (origin, destination) = (key.originColumns.joined(separator: ", "), key.destinationColumns)
                statements.append(
                    """
                    DELETE FROM "\(table)" WHERE \(key.originColumns.map { $0 + " IS NOT NULL" }.joined(separator: " AND "))
                    AND (\(origin)) NOT IN (SELECT \(destination.joined(separator: ", ")) FROM "\(key.destinationTable)")
                    """)
            }
        }
        var before = -1
        while before != db.totalChangesCount {
            before = db.totalChangesCount
            for statement in statements { try db.execute(sql: statement) }
        }
    }

    private func addAdministrator(to account: String) throws -> String? {
        guard try !UserStore.hasAdministrator(account, in: db) else { return nil }
        let email = "recovery-\(newID().suffix(6))@localhost"
        try UserStore.insert(
            UserRecord(id: newID(), acctID: account, email: email, passwordHash: UserStore.lockedHash, createdAt: .now),
            in: db)
        return "no administrator was left; run kmsd reset-password --user \(email)"
    }
}
