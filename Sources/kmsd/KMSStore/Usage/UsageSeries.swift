package import FortanixAPI
package import GRDB

/// How often something was used over time, and by whom or of what the most.
package struct UsageSeries: Sendable {
    package enum Subject: Sendable {
        /// Its shares are those of apps and users.
        case object(String)
        /// Its shares are those of objects.
        case app(String)
        /// Its shares are those of objects.
        case group(String)
        /// All of the account. The shares are those of objects, of apps, of groups.
        case objects, apps, groups
    }

    package let subject: Subject
    package let account: String
    package let span: UsageSpan
    /// Of the shares of a point, at the most.
    package let shares: Int

    package init(subject: Subject, account: String, span: UsageSpan, shares: Int) {
        (self.subject, self.account, self.span, self.shares) = (subject, account, span, shares)
    }

    /// - Parameter shows: whether the caller may see what has a share, by its id and the group in which it was used. What
    ///   is hidden counts for an object, an app and a group, and not where all apps or groups are added up.
    package func points(in db: Database, shows: (_ id: String, _ group: String) throws -> Bool) throws -> [Statistics
        .Point]
    {
        let count = span.count
        var totals = [Int](repeating: 0, count: count)
        var top = [[Statistics.Share]](repeating: [], count: count)
        // Of the share that is being read.
        var (row, name, isShown) = (Int64(0), "", false)
        var own = [Int](repeating: 0, count: count)
        func finish() {
            for index in own.indices where own[index] > 0 {
                if isShown || !isSum { totals[index] &+= own[index] }
                if isShown, !name.isEmpty { add(Statistics.Share(key: name, count: own[index]), to: &top[index]) }
                own[index] = 0
            }
        }
        try DirectStatement(sql, in: db).forEach(arguments) { next in
            let id = next.integer(0)
            if id != row {
                let nextName = next.text(3)
                let shown = try !nextName.isEmpty && shows(nextName, next.text(4))
                if nextName != name || shown != isShown { finish() }
                (row, name, isShown) = (id, nextName, shown)
            }
            let index = span.index(of: next.integer(1))
            if own.indices.contains(index) { own[index] &+= Int(next.integer(2)) }
        }
        finish()
        return totals.indices.map { Statistics.Point(start: span.start(of: $0), count: totals[$0], shares: top[$0]) }
    }

    /// Keeps the order, and of all only the first ones.
    private func add(_ share: Statistics.Share, to top: inout [Statistics.Share]) {
        guard top.count < shares || top.last.map({ $0.count < share.count }) ?? false else { return }
        top.insert(share, at: top.firstIndex { $0.count < share.count } ?? top.endIndex)
        if top.count > shares { top.removeLast() }
    }

    private var isSum: Bool {
        switch subject {
        case .objects, .apps, .groups: true
        case .object, .app, .group: false
        }
    }

    /// One share after the other.
    private var sql: String {
        let (table, condition, column) =
            switch subject {
            case .object: ("usage", "object_id = ?", "actor_id")
            case .app: ("usage", "actor_id = ?", "object_id")
            case .group: ("usage", "group_id = ?", "object_id")
            case .objects: ("usage", "object_id <> ''", "object_id")
            case .apps: ("usage_total", "group_id = '' AND actor_id NOT IN (SELECT user_id FROM user)", "actor_id")
            case .groups: ("usage_total", "actor_id = ''", "group_id")
            }
        let key = table == "usage" ? "usage_id" : "total_id"
        return """
            SELECT \(key), start, point.count, \(column), group_id
            FROM \(table) CROSS JOIN \(table)_point AS point USING (\(key))
            WHERE length = ? AND start BETWEEN ? AND ? AND acct_id = ? AND \(condition)
            ORDER BY \(column)
            """
    }

    private var arguments: [DirectStatement.Argument] {
        let common: [DirectStatement.Argument] = [
            .integer(span.unit.rawValue), .integer(span.start), .integer(span.last), .text(account),
        ]
        return switch subject {
        case .object(let id), .app(let id), .group(let id): common + [.text(id)]
        case .objects, .apps, .groups: common
        }
    }
}
