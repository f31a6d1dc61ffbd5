internal import GRDB

/// Uses that are to be counted: those of an hour by the same actor of the same object are written as one, however many
/// they are.
///
/// The tally goes with the records into the database, in their transaction, and stays when they leave for an archive.
struct UsageTally {
    private struct Hour: Hashable {
        var use: AuditUse
        var start: Int64
    }

    /// Of an actor or of a group, whatever was used.
    private struct Total: Hashable {
        var account: String
        var actor = ""
        var group = ""
        var start: Int64
    }

    private struct Sum {
        var count: Int64 = 0
        var last: Int64

        mutating func add(_ use: AuditUse, at time: Int64) {
            if use.isOperation { count += 1 }
            if time > last { last = time }
        }

        static func += (left: inout Sum, right: Sum) {
            left.count += right.count
            left.last = max(left.last, right.last)
        }

        /// Adds it to the hour and the day that begin there or have it.
        func add(to id: Int64, from start: Int64, with point: DirectStatement) throws {
            guard count > 0 else { return }
            for unit in UsageUnit.allCases {
                try point.run(.integer(id), .integer(unit.rawValue), .integer(unit.start(of: start)), .integer(count))
            }
        }
    }

    /// The last second of the year 9999.
    private static var end: Int64 { 253_402_300_799 }

    private var sums: [Hour: Sum] = [:]

    init(_ records: [UnsettledRecord]) {
        for record in records {
            if let use = record.use { add(use, at: record.time.seconds) }
        }
    }

    /// - Parameter time: in seconds since 1970.
    private mutating func add(_ use: AuditUse, at time: Int64) {
        let time = UsageTally.possible(time)
        let hour = Hour(use: use, start: UsageUnit.hour.start(of: time))
        sums[hour, default: Sum(last: time)].add(use, at: time)
    }

    /// Clocks that are wrong, and files that somebody changed, may have any time.
    static func possible(_ time: Int64) -> Int64 { min(max(time, 0), end) }

    /// Adds to a point: the id of the row that it belongs to, the length, the start, the count.
    ///
    /// - Parameter table: that row's: `usage` or `usage_total`.
    static func point(of table: String = "usage", in db: Database) throws -> DirectStatement {
        try DirectStatement(
            """
            INSERT INTO \(table)_point VALUES (?, ?, ?, ?) ON CONFLICT DO UPDATE SET count = count + excluded.count
            """, in: db)
    }

    /// Adds them to those that are stored.
    func write(in db: Database) throws {
        guard !sums.isEmpty else { return }
        let usage = try DirectStatement(
            """
            INSERT INTO usage (acct_id, group_id, object_id, actor_id, count, last) VALUES (?, ?, ?, ?, ?, ?)
            ON CONFLICT DO UPDATE SET count = count + excluded.count, last = max(last, excluded.last)
            RETURNING usage_id
            """, in: db)
        let point = try UsageTally.point(in: db)
        for (hour, sum) in sums {
            let use = hour.use
            let id = try usage.number(
                .text(use.account), .text(use.group), .text(use.object), .text(use.actor), .integer(sum.count),
                .integer(sum.last))
            try sum.add(to: id, from: hour.start, with: point)
        }
        try writeTotals(in: db)
    }

    private func writeTotals(in db: Database) throws {
        var totals: [Total: Sum] = [:]
        for (hour, sum) in sums {
            let use = hour.use
            totals[Total(account: use.account, actor: use.actor, start: hour.start), default: Sum(last: 0)] += sum
            guard !use.group.isEmpty else { continue }
            totals[Total(account: use.account, group: use.group, start: hour.start), default: Sum(last: 0)] += sum
        }
        let statement = try DirectStatement(
            """
            INSERT INTO usage_total (acct_id, actor_id, group_id, count, last) VALUES (?, ?, ?, ?, ?)
            ON CONFLICT DO UPDATE SET count = count + excluded.count, last = max(last, excluded.last)
            RETURNING total_id
            """, in: db)
        let point = try UsageTally.point(of: "usage_total", in: db)
        for (total, sum) in totals {
            let id = try statement.number(
                .text(total.account), .text(total.actor), .text(total.group), .integer(sum.count), .integer(sum.last))
            try sum.add(to: id, from: total.start, with: point)
        }
    }
}

/// In what the tally counts: hours for some months, and days for good. In seconds.
package enum UsageUnit: Int64, CaseIterable {
    case hour = 3_600
    case day = 86_400

    /// - Parameter time: not before 1970.
    package func start(of time: Int64) -> Int64 { time - time % rawValue }
}
