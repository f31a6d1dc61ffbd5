package import GRDB
package import KMSModel

/// The tally of uses (`UsageTally`), as it is stored.
package enum UsageStore {
    /// How long hours are kept, in seconds.
    package static var hoursKept: Int64 { 92 * UsageUnit.day.rawValue }

    /// When the object of a row of `sobject` was used last; NULL: never.
    static var lastUseOfObject: String { "(SELECT max(last) FROM usage WHERE object_id = sobject.kid)" }

    /// The same for a row of `app`.
    static var lastUseOfApp: String {
        "(SELECT last FROM usage_total WHERE acct_id = app.acct_id AND actor_id = app.app_id AND group_id = '')"
    }

    package static func lastUse(ofObject id: String, in db: Database) throws -> Timestamp {
        let statement = try db.cachedStatement(sql: "SELECT max(last) FROM usage WHERE object_id = ?")
        return Timestamp(seconds: try Int64.fetchOne(statement, arguments: [id]) ?? 0)
    }

    /// When an app did anything last, be it to log in.
    package static func lastUse(ofApp id: String, account: String, in db: Database) throws -> Timestamp {
        let statement = try db.cachedStatement(
            sql: "SELECT last FROM usage_total WHERE acct_id = ? AND actor_id = ? AND group_id = ''")
        return Timestamp(seconds: try Int64.fetchOne(statement, arguments: [account, id]) ?? 0)
    }

    /// All that were ever done.
    package static func operations(account: String, in db: Database) throws -> Int {
        try Int.fetchOne(
            db, sql: "SELECT sum(count) FROM usage_total WHERE acct_id = ? AND group_id = ''", arguments: [account])
            ?? 0
    }

    /// Removes the hours that are older than a time, of some rows of the tally.
    ///
    /// - Parameter id: where to go on.
    /// - Returns: where the next part begins; nil: that was all.
    package static func removeHours(before time: Int64, from id: Int64, in db: Database) throws -> Int64? {
        let part: Int64 = 1_000
        var isMore = false
        for (table, key) in [("usage", "usage_id"), ("usage_total", "total_id")] {
            guard let last = try Int64.fetchOne(db, sql: "SELECT max(\(key)) FROM \(table)"), id <= last else {
                continue
            }
            isMore = true
            try db.execute(
                sql: """
                    DELETE FROM \(table)_point WHERE length = ? AND start < ?
                        AND \(key) IN (SELECT \(key) FROM \(table) WHERE \(key) BETWEEN ? AND ?)
                    """,
                arguments: [UsageUnit.hour.rawValue, time, id, id + part - 1])
        }
        return isMore ? id + part : nil
    }
}

extension Timestamp {
    /// What `lastused_at` says of what was never used.
    package static var never: Timestamp { Timestamp(seconds: 0) }
}
