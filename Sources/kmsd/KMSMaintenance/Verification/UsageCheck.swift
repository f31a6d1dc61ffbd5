internal import GRDB
internal import KMSModel
internal import KMSStore

/// The tally of uses must have what the audit log tells of, and more only where records have left the log for archives.
///
/// The log itself has to be whole: otherwise nobody knows which of the two is right.
struct UsageCheck {
    private struct Day: Hashable {
        var id: Int64
        var start: Int64
    }

    let findings: Findings

    func run(in db: Database) throws {
        let isWhole = try (AuditStore.link(in: db)?.removed.sequence ?? 0) == 0
        let ids = try ids(in: db)
        var counted: [Day: Int64] = [:]
        var missing: Set<AuditUse> = []
        try UsageHistory.forEach(in: db) { use, time in
            guard use.isOperation else { return }
            guard let id = ids[use] else {
                if missing.insert(use).inserted { findings.addOfLog("usage statistics: \(name(use)) is missing") }
                return
            }
            counted[Day(id: id, start: UsageUnit.day.start(of: max(time, 0))), default: 0] += 1
        }
        let uses = Dictionary(ids.map { ($0.value, $0.key) }) { first, _ in first }
        let rows = try Row.fetchCursor(
            db, sql: "SELECT usage_id, start, count FROM usage_point WHERE length = ?",
            arguments: [UsageUnit.day.rawValue])
        while let row = try rows.next() {
            let day = Day(id: row[0], start: row[1])
            compare(row[2], counted.removeValue(forKey: day) ?? 0, isWhole, day, uses)
        }
        for (day, count) in counted { compare(0, count, isWhole, day, uses) }
        try checkTotals(in: db)
    }

    /// Those of actors and groups must be what their parts add up to.
    private func checkTotals(in db: Database) throws {
        let days = "length = \(UsageUnit.day.rawValue)"
        let parts = "usage JOIN usage_point USING (usage_id) WHERE \(days)"
        let rows = try Row.fetchCursor(
            db,
            sql: """
                SELECT actor_id || group_id, start, sum(count) FROM (
                    SELECT acct_id, actor_id, '' AS group_id, start, -usage_point.count AS count FROM \(parts)
                    UNION ALL SELECT acct_id, '', group_id, start, -usage_point.count FROM \(parts) AND group_id <> ''
                    UNION ALL SELECT acct_id, actor_id, group_id, start, usage_total_point.count
                        FROM usage_total JOIN usage_total_point USING (total_id) WHERE \(days)
                ) GROUP BY acct_id, actor_id, group_id, start HAVING sum(count) <> 0
                """)
        while let row = try rows.next() {
            let (id, start, excess): (String, Int64, Int64) = (row[0], row[1], row[2])
            let difference = "\(excess.magnitude) too \(excess > 0 ? "high" : "low")"
            findings.addOfLog("usage statistics: the total of \(id) on \(date(start)) is \(difference)")
        }
    }

    private func date(_ start: Int64) -> Substring { Timestamp(seconds: start).rfc3339.prefix(10) }

    /// The rows of operations.
    private func ids(in db: Database) throws -> [AuditUse: Int64] {
        var ids: [AuditUse: Int64] = [:]
        let rows = try Row.fetchCursor(db, sql: "SELECT usage_id, actor_id, acct_id, group_id, object_id FROM usage")
        while let row = try rows.next() {
            let use = AuditUse(
                severity: AuditEvent.Severity.info.rawValue, action: AuditEvent.ActionType.cryptoOperation.rawValue,
                actor: row[1], account: row[2], group: row[3], object: row[4])
            if let use { ids[use] = row[0] }
        }
        return ids
    }

    private func compare(_ stored: Int64, _ counted: Int64, _ isWhole: Bool, _ day: Day, _ uses: [Int64: AuditUse]) {
        guard stored < counted || isWhole && stored > counted else { return }
        findings.addOfLog(
            "usage statistics: \(uses[day.id].map(name) ?? "row \(day.id)") has \(stored) on \(date(day.start)), "
                + "and the audit log has \(counted)")
    }

    private func name(_ use: AuditUse) -> String {
        "the counter for \(use.actor)" + (use.object.isEmpty ? "" : " with \(use.object)")
    }
}
