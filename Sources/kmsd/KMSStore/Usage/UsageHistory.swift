package import GRDB

/// The uses that the audit log in the database tells of.
package enum UsageHistory {
    /// Fills the tally of a database that a kmsd without one wrote.
    static func fill(in db: Database) throws {
        var uses: [AuditUse: (id: Int, count: Int64, last: Int64)] = [:]
        var hours = UsageHours()
        try forEach(in: db) { use, time in
            let time = UsageTally.possible(time)
            var sum = uses[use] ?? (uses.count + 1, 0, time)
            sum.last = max(sum.last, time)
            if use.isOperation {
                sum.count += 1
                try hours.add(sum.id, time, in: db)
            }
            uses[use] = sum
        }
        try hours.write(in: db)
        let insert = try DirectStatement(
            """
            INSERT INTO usage (usage_id, acct_id, group_id, object_id, actor_id, count, last)
            VALUES (?, ?, ?, ?, ?, ?, ?)
            """, in: db)
        for (use, sum) in uses.sorted(by: { $0.key.object < $1.key.object }) {
            try insert.run(
                .integer(Int64(sum.id)), .text(use.account), .text(use.group), .text(use.object), .text(use.actor),
                .integer(sum.count), .integer(sum.last))
        }
    }

    /// - Parameter body: gets a use and its time.
    package static func forEach(in db: Database, _ body: (AuditUse, Int64) throws -> Void) throws {
        // What is no JSON is a finding of `kmsd verify`, and no reason not to start. The operator makes a text of whatever
        // a record may have there.
        let rows = try Row.fetchCursor(
            db,
            sql: """
                SELECT time, action_type, actor_id, object_id, json_extract(record, '$.severity') || '',
                    json_extract(record, '$.acct_id') || '', json_extract(record, '$.group_ids[0]') || '',
                    json_extract(record, '$.message') || ''
                FROM audit WHERE actor_id IS NOT NULL AND json_valid(record) ORDER BY sequence
                """)
        var known: Set<String> = []
        while let row = try rows.next() {
            var object: String? = row[3]
            // Only the first record of an object can be that of its making.
            if let id = object, known.insert(id).inserted, let message: String = row[7],
                AuditVerb.isCreation(message)
            {
                object = nil
            }
            let use = AuditUse(
                severity: row[4], action: row[1], actor: row[2], account: row[5], group: row[6], object: object)
            if let use { try body(use, row[0]) }
        }
    }
}

/// Hours in which something was used, once for each time, written in the order of their rows: a million that come as they
/// were take a minute.
private struct UsageHours {
    /// 32 MB.
    private static var most: Int { 4_000_000 }

    /// A use's id and the number of the hour since 1970.
    private var hours: [UInt64] = []

    mutating func add(_ id: Int, _ time: Int64, in db: Database) throws {
        hours.append(UInt64(id) << 32 | UInt64(time / UsageUnit.hour.rawValue))
        if hours.count >= UsageHours.most { try write(in: db) }
    }

    mutating func write(in db: Database) throws {
        let point = try UsageTally.point(in: db)
        hours.sort()
        for unit in UsageUnit.allCases {
            var (last, count): (UInt64?, Int64) = (nil, 0)
            func finish() throws {
                guard let last else { return }
                let start = Int64(last & 0xFFFF_FFFF) * unit.rawValue
                try point.run(.integer(Int64(last >> 32)), .integer(unit.rawValue), .integer(start), .integer(count))
            }
            let length = UInt64(unit.rawValue / UsageUnit.hour.rawValue)
            for hour in hours {
                let own = (hour >> 32) << 32 | (hour & 0xFFFF_FFFF) / length
                if own != last {
                    try finish()
                    (last, count) = (own, 0)
                }
                count += 1
            }
            try finish()
        }
        hours = []
    }
}
