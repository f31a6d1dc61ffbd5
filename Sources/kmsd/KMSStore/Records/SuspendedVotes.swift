internal import FoundationEssentials
package import GRDB
package import KMSSupport

/// The approver apps whose API key was replaced without approval. Each has a row in the table `setting`, with the hash of
/// the last key that had the vote.
package enum SuspendedVotes {
    private static var prefix: String { "suspended-vote:" }

    static func apps(in db: Database) throws -> Set<String> {
        let statement = try db.cachedStatement(sql: "SELECT name FROM setting WHERE name GLOB ?")
        return Set(try String.fetchAll(statement, arguments: [prefix + "*"]).map { String($0.dropFirst(prefix.count)) })
    }

    package static func contains(_ app: String, in db: Database) throws -> Bool {
        try votingKeyHash(of: app, in: db) != nil
    }

    /// - Returns: nil if the app's vote is not suspended.
    package static func votingKeyHash(of app: String, in db: Database) throws -> Secret? {
        try Data.fetchOne(db, sql: "SELECT value FROM setting WHERE name = ?", arguments: [prefix + app])
            .map { Secret(Array($0)) }
    }

    package static func insert(_ app: String, votingKeyHash hash: Secret, in db: Database) throws {
        try db.execute(
            sql: "INSERT INTO setting (name, value) VALUES (?, ?)",
            arguments: [prefix + app, hash.withBytes { Data($0) }])
    }

    package static func remove(_ app: String, in db: Database) throws {
        try db.execute(sql: "DELETE FROM setting WHERE name = ?", arguments: [prefix + app])
    }

    /// Removes the apps that no approval policy names any more.
    package static func prune(in db: Database) throws {
        let suspended = try apps(in: db)
        guard !suspended.isEmpty else { return }
        let named = try GroupStore.policies(in: db).values.flatMap(\.approvers)
        for app in suspended.subtracting(named) { try remove(app, in: db) }
    }
}
