// SPDX-License-Identifier: Apache-2.0
internal import FoundationEssentials
package import GRDB

/// The users' second factors, sealed like keys.
package enum TOTPStore {
    /// The second factor that `user.totpID` names; nil if it was removed or replaced since.
    package static func find(of user: UserRecord, _ engine: CryptoEngine, in db: Database) throws -> SecondFactor? {
        try Data.fetchOne(
            db, sql: "SELECT sealed_state FROM totp WHERE user_id = ? AND totp_id = ?",
            arguments: [user.id, user.totpID]
        ).flatMap { SecondFactor(encoded: try engine.open(Array($0), as: .totp(user: user.id))) }
    }

    package static func save(_ factor: SecondFactor, of user: UserRecord, _ engine: CryptoEngine, in db: Database)
        throws
    {
        try db.execute(
            sql: "REPLACE INTO totp (user_id, totp_id, sealed_state) VALUES (?, ?, ?)",
            arguments: [user.id, user.totpID, Data(try engine.seal(factor.encoded, as: .totp(user: user.id)))])
    }

    package static func remove(of id: String, in db: Database) throws {
        try db.execute(sql: "DELETE FROM totp WHERE user_id = ?", arguments: [id])
    }

    /// Whether an account of the user requires a second factor. An invitation applies only to a user without an account.
    package static func isRequired(of id: String, in db: Database) throws -> Bool {
        let memberships = try UserStore.memberships(of: id, in: db).filter(\.isEnabled)
        let active = memberships.filter(\.isActive)
        return (active.isEmpty ? memberships : active).contains(where: \.accountRequiresTOTP)
    }

    /// The IDs of the account's active users who have no second factor.
    package static func unenrolledUsers(account: String, in db: Database) throws -> [String] {
        try String.fetchAll(
            db,
            sql: """
                SELECT user_id FROM member
                WHERE acct_id = ? AND enabled AND NOT pending AND user_id NOT IN (SELECT user_id FROM totp)
                """, arguments: [account])
    }
}
