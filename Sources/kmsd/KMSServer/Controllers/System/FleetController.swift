// SPDX-License-Identifier: Apache-2.0
internal import Hummingbird
internal import KMSFleet
internal import KMSStore

/// /sys/v1/fleet: the reports of web servers and renewers, and who serves what. A report is no audit record.
struct FleetController {
    /// The sites of five hosts at their limit.
    private static var maxServings: Int { 5 * ServerReport.maxSites }

    let core: KMSCore

    func addRoutes(to routes: RouteTable) {
        routes.on(.put, ServerReport.path) { request, _, principal in try await receive(request, principal) }
        routes.on(.get, FleetTable.path) { request, _, principal in
            try await read(Query(request), principal) {
                try .json(FleetJudgement($0).table.withTroubles(at: $0.clock.now))
            }
        }
        routes.on(.get, FleetTable.servingsPath) { request, _, principal in
            try await servings(Query(request), principal)
        }
    }

    private func receive(_ request: Request, _ principal: Principal) async throws -> Response {
        try Policy.checkReport(by: principal, asRenewer: false)
        let report = try await request.json(ServerReport.self)
        try Policy.checkReport(by: principal, asRenewer: report.role == .renewer)
        do {
            try core.fleet.add(try report.checked(replacing: FieldRules.isDeceptive), of: principal.id)
        } catch ReportRefusal.invalid(let reason) {
            throw KMSError.badRequest(reason)
        } catch ReportRefusal.overLimit(let reason) {
            throw KMSError.conflict(reason)
        }
        return .noContent
    }

    private func servings(_ query: Query, _ principal: Principal) async throws -> Response {
        _ = try Policy.fleetGroups(principal)
        switch (query.text("key"), query.text("app_id")) {
        case (let key?, nil):
            return try await read(query, principal) { try .json($0.servings(ofKey: key)) }
        case (nil, let app?):
            let host: String? = query.text("host")
            return try await read(query, principal) { view in
                let found = view.servings(ofApp: app.lowercased(), host: host)
                guard found.count <= Self.maxServings else {
                    throw KMSError.badRequest(
                        "The app's hosts report more than \(Self.maxServings) sites; add the query parameter \"host\"")
                }
                return try .json(found)
            }
        default:
            throw KMSError.badRequest("Give either the query parameter \"key\" or \"app_id\"")
        }
    }

    /// An unknown group is empty, because kmsctl takes 404 for a kmsd without these routes.
    private func read(
        _ query: Query, _ principal: Principal, _ answer: @escaping @Sendable (FleetView) throws -> Response
    ) async throws -> Response {
        var groups: Set<String>? = try Policy.fleetGroups(principal).map { Set($0) }
        if let wanted = query.text("group_id")?.lowercased() { groups = groups?.intersection([wanted]) ?? [wanted] }
        return try await core.fleet.read(account: principal.acctID, groups: groups, answer)
    }
}
