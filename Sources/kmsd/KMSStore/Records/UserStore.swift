internal import FortanixAPI
package import GRDB
internal import KMSModel

/// Users, their memberships of accounts and their roles in groups.
package enum UserStore {
    static var lockedHash: String { "no password has this hash" }

    private static var selection: String {
        """
        SELECT user.*, member.acct_id, member.role, member.enabled, member.pending,
            (SELECT totp_id FROM totp WHERE totp.user_id = user.user_id) AS totp_id,
            (SELECT totp_required FROM account WHERE account.acct_id = member.acct_id) AS totp_required
        FROM user JOIN member USING (user_id)
        """
    }

    /// A new user with its first membership.
    ///
    /// - Throws: `KMSError` 409 when there is a user of that email.
    package static func insert(_ user: UserRecord, in db: Database) throws {
        guard try find(email: user.email, in: db) == nil else { throw KMSError.conflict("user already exists") }
        try db.execute(
            sql: """
                INSERT INTO user
                    (user_id, email, password_hash, first_name, last_name, created_at, password_set_by_administrator)
                VALUES (?, ?, ?, ?, ?, ?, ?)
                """,
            arguments: [
                user.id, user.email, user.passwordHash, user.firstName, user.lastName, user.createdAt.seconds,
                user.isPasswordSetByAdministrator,
            ])
        try insertMember(user, in: db)
    }

    /// A further membership of a user.
    package static func insertMember(_ user: UserRecord, in db: Database) throws {
        guard try find(id: user.id, account: user.acctID, in: db) == nil else {
            throw KMSError.conflict("user already exists in this account")
        }
        try db.execute(
            sql: "INSERT INTO member (user_id, acct_id, role, enabled, pending) VALUES (?, ?, ?, ?, ?)",
            arguments: [user.id, user.acctID, user.role.rawValue, user.isEnabled, user.isPending])
        try setGroups(user, in: db)
    }

    /// Names and membership.
    ///
    /// - Throws: `KMSError` 409 when the account would be without an administrator.
    package static func update(_ user: UserRecord, in db: Database) throws {
        try db.execute(
            sql: "UPDATE user SET first_name = ?, last_name = ? WHERE user_id = ?",
            arguments: [user.firstName, user.lastName, user.id])
        try db.execute(
            sql: "UPDATE member SET role = ?, enabled = ?, pending = ? WHERE user_id = ? AND acct_id = ?",
            arguments: [user.role.rawValue, user.isEnabled, user.isPending, user.id, user.acctID])
        try setGroups(user, in: db)
        try checkAdministrator(of: user.acctID, in: db)
        if !user.isActive { try ApproverStore.withdrawVotes(of: user.id, account: user.acctID, in: db) }
    }

    package static func setPassword(of id: String, hash: String, byAdministrator: Bool = true, in db: Database) throws {
        try db.execute(
            sql: "UPDATE user SET password_hash = ?, password_set_by_administrator = ? WHERE user_id = ?",
            arguments: [hash, byAdministrator, id])
    }

    /// Ends a membership, and with the last one the user.
    ///
    /// - Throws: `KMSError` 409 when the account would be without an administrator, or an approval policy without enough
    ///   approvers.
    package static func removeMember(_ user: UserRecord, in db: Database) throws {
        try db.execute(
            sql: "DELETE FROM member WHERE user_id = ? AND acct_id = ?", arguments: [user.id, user.acctID])
        try checkAdministrator(of: user.acctID, in: db)
        try ApproverStore.remove(user.id, account: user.acctID, in: db)
        try db.execute(
            sql: "DELETE FROM user WHERE user_id = ? AND user_id NOT IN (SELECT user_id FROM member)",
            arguments: [user.id])
    }

    /// The membership that counts for a login: one that is active if there is any, else an invitation.
    package static func find(email: String, in db: Database) throws -> UserRecord? {
        try Row.fetchOne(
            db,
            sql: selection + " WHERE email = ? ORDER BY enabled DESC, pending, acct_id LIMIT 1",
            arguments: [email.lowercased()]
        ).map { try record($0, in: db) }
    }

    package static func find(id: String, account: String, in db: Database) throws -> UserRecord? {
        let statement = try db.cachedStatement(sql: selection + " WHERE user_id = ? AND acct_id = ?")
        return try Row.fetchOne(statement, arguments: [id, account]).map { try record($0, in: db) }
    }

    /// - Parameter body: answers whether it wants another one.
    package static func forEach(
        _ range: ListRange, _ filter: ListFilter?, account: String, in db: Database,
        _ body: (UserRecord) throws -> Bool
    ) throws {
        var range = range
        range.name = range.name?.lowercased()
        let condition = ListFilter.and(filter)
        let clause = range.clause(id: "user_id", name: "email")
        let rows = try Row.fetchCursor(
            db, sql: selection + " WHERE acct_id = ?" + condition.sql + clause.sql,
            arguments: [account] + condition.arguments + clause.arguments)
        while let row = try rows.next(), try body(record(row, in: db)) {}
    }

    /// A user's memberships of all accounts.
    package static func memberships(of id: String, in db: Database) throws -> [UserRecord] {
        try Row.fetchAll(db, sql: selection + " WHERE user_id = ? ORDER BY acct_id", arguments: [id])
            .map { try record($0, in: db) }
    }

    /// Emails of those who administer some account.
    package static func administrators(in db: Database) throws -> [String] {
        try String.fetchAll(
            db,
            sql: """
                SELECT DISTINCT email FROM user JOIN member USING (user_id)
                WHERE role = ? AND enabled AND NOT pending ORDER BY email
                """,
            arguments: [AccountRole.administrator.rawValue])
    }

    private static func setGroups(_ user: UserRecord, in db: Database) throws {
        try db.execute(
            sql: "DELETE FROM member_group WHERE user_id = ? AND acct_id = ?", arguments: [user.id, user.acctID])
        for (group, roles) in user.groups {
            try db.execute(
                sql: "INSERT INTO member_group (user_id, acct_id, group_id, roles) VALUES (?, ?, ?, ?)",
                arguments: [user.id, user.acctID, group, roles.map(\.rawValue).sorted().joined(separator: " ")])
        }
    }

    static func hasAdministrator(_ account: String, in db: Database) throws -> Bool {
        let count = try Int.fetchOne(
            db, sql: "SELECT count(*) FROM member WHERE acct_id = ? AND role = ? AND enabled AND NOT pending",
            arguments: [account, AccountRole.administrator.rawValue])
        return count ?? 0 > 0
    }

    private static func checkAdministrator(of account: String, in db: Database) throws {
        guard try hasAdministrator(account, in: db) else {
            throw KMSError.conflict("The account needs an administrator; add another one first")
        }
    }

    private static func record(_ row: Row, in db: Database) throws -> UserRecord {
        var user = UserRecord(
            id: row["user_id"], acctID: row["acct_id"], email: row["email"], passwordHash: row["password_hash"],
            createdAt: Timestamp(seconds: row["created_at"]))
        try RowMACs.check(user.id, .user, .member, .memberGroup, .totp, in: db)
        try RowMACs.check(user.acctID, .account, in: db)
        user.isPasswordSetByAdministrator = row["password_set_by_administrator"] ?? true
        user.firstName = row["first_name"]
        user.lastName = row["last_name"]
        // What cannot be read has the fewest rights.
        user.role = AccountRole(wire: row["role"]) ?? .member
        user.isEnabled = row["enabled"]
        user.isPending = row["pending"]
        user.totpID = row["totp_id"]
        user.accountRequiresTOTP = row["totp_required"] ?? true
        let statement = try db.cachedStatement(
            sql: "SELECT group_id, roles FROM member_group WHERE user_id = ? AND acct_id = ?")
        for grant in try Row.fetchAll(statement, arguments: [user.id, user.acctID]) {
            let roles: String = grant["roles"]
            user.groups[grant["group_id"]] = Set(roles.split(separator: " ").compactMap { GroupRole(wire: String($0)) })
        }
        return user
    }
}
