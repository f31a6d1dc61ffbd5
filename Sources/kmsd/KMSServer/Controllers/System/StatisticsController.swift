internal import FortanixAPI
internal import GRDB
internal import Hummingbird
internal import KMSStore

/// /sys/v1/stats: how often keys were used, over time. Who sees something sees how often it was used.
struct StatisticsController {
    /// Shares of a point.
    private static var usualShares: Int { 10 }
    private static var mostShares: Int { 100 }

    let core: KMSCore

    func addRoutes(to routes: RouteTable) {
        routes.on(.get, "/sys/v1/stats/apps") { request, _, principal in
            try Policy.check(principal, may: .readApp)
            return try await answer(.apps, request, principal)
        }
        routes.on(.get, "/sys/v1/stats/groups") { request, _, principal in
            try Policy.check(principal, may: .readGroup)
            return try await answer(.groups, request, principal)
        }
        routes.on(.get, "/sys/v1/stats/keys") { request, _, principal in
            // Who sees a group sees its objects.
            try Policy.check(principal, may: .readGroup)
            return try await answer(.objects, request, principal)
        }
        routes.on(.get, "/sys/v1/stats/:id/key") { request, context, principal in
            let id = context.pathID
            _ = try await core.key(SobjectDescriptor(kid: id), for: .read, by: principal)
            return try await answer(.object(id), request, principal)
        }
        routes.on(.get, "/crypto/v1/keys/:kid/callers") { _, context, principal in
            let kid = context.kid
            _ = try await core.key(SobjectDescriptor(kid: kid), for: .read, by: principal)
            try await core.audit.settle()
            return try .json(try await core.pool.read { db in try RecentCaller.list(of: kid, for: principal, in: db) })
        }
        routes.on(.get, "/sys/v1/stats/:id/app") { request, context, principal in
            let id = try await core.app(context, principal).id
            return try await answer(.app(id), request, principal)
        }
        routes.on(.get, "/sys/v1/stats/:id/group") { request, context, principal in
            let id = try await core.group(context, principal).groupID
            return try await answer(.group(id), request, principal)
        }
    }

    private func answer(
        _ subject: UsageSeries.Subject, _ request: Request, _ principal: Principal
    ) async throws -> Response {
        let query = try Query(request)
        let shares = min(
            try query.number("top_count") ?? StatisticsController.usualShares, StatisticsController.mostShares)
        let series = UsageSeries(
            subject: subject, account: principal.acctID,
            span: try UsageSpan(
                from: query.number("range_from"), to: query.number("range_to"), points: query.number("num_points")),
            shares: shares)
        try await core.audit.settle()
        let points = try await core.logs.read { db in
            try series.points(in: db) { id, group in
                guard !principal.seesAllGroups else { return true }
                switch subject {
                case .app, .group, .objects, .groups: return principal.sees(group: group)
                case .apps, .object:
                    return try AppStore.find(id: id, in: db).map { Policy.isVisible($0, to: principal) } ?? false
                }
            }
        }
        return try .json(Statistics(points))
    }
}
