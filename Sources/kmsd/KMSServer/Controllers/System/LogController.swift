internal import FortanixAPI
internal import FoundationEssentials
internal import GRDB
internal import Hummingbird
internal import KMSModel
internal import KMSStore

/// GET /sys/v1/logs: the audit log, newest first.
struct LogController {
    let core: KMSCore

    func addRoutes(to routes: RouteTable) {
        routes.on(.get, "/sys/v1/logs") { request, _, principal in
            let filter = try filter(Query(request), principal)
            try await core.audit.settle()
            let end: String = try await core.logs.read { db in try scope(of: filter) + reach(of: filter, in: db) }
            return try await .list(from: filter, in: ListFrame(begin: "{\"hits\":[", end: "]\(end)}")) { filter in
                try await core.logs.read { db in try part(filter, in: db) }
            }
        }
        routes.on(.get, "/sys/v1/logs/totals") { request, _, principal in
            let filter = try filter(Query(request), principal)
            try await core.audit.settle()
            return try .json(try await core.logs.read { db in try AuditTotals(filter, in: db) })
        }
    }

    /// The field that tells a caller that it sees only a part of the log.
    private func scope(of filter: AuditStore.Filter) throws -> String {
        guard let groups = filter.groups else { return "" }
        return ",\"visible_groups\":" + String(decoding: try JSONEncoder().encode(groups), as: UTF8.self)
    }

    /// The fields that say how far back each kind of record can be searched. A complete log needs none.
    private func reach(of filter: AuditStore.Filter, in db: Database) throws -> String {
        let archived: Timestamp? = try archivedBefore(db)
        // By this field, a client also knows that the server has left routine records out.
        guard archived != nil || !filter.includesRoutine else { return "" }
        let management: String = ",\"management_since\":\"\(try ManagementStore.start(in: db) ?? .now)\""
        return (archived.map { ",\"archived_before\":\"\($0)\"" } ?? "") + management
    }

    /// Since when the records are all here; nil: none has left for an archive.
    private func archivedBefore(_ db: Database) throws -> Timestamp? {
        guard let last = try AuditStore.link(in: db)?.removed.sequence, last > 0 else { return nil }
        return try AuditStore.time(after: last, in: db).map { min(Timestamp(seconds: $0), .now) } ?? .now
    }

    private func part(_ filter: AuditStore.Filter, in db: Database) throws -> ListPart<AuditStore.Filter> {
        var part = ListPart<AuditStore.Filter>()
        try AuditStore.forEach(filter, in: db) { hit in
            // As it is stored (`AuditRecord.json`): to read and write it again would take most of the time.
            part.add(json: "{\"_id\":\"\(hit.sequence)\",\"_source\":\(hit.json)}".utf8)
            if part.isFull { part.next = filter.after(hit, count: part.count) }
            return !part.isFull
        }
        return part
    }

    private func filter(_ query: Query, _ principal: Principal) throws(KMSError) -> AuditStore.Filter {
        var filter = AuditStore.Filter()
        filter.size = min(try query.number("size") ?? ListRange.longestPage, ListRange.longestPage)
        filter.from = try query.number("from") ?? 0
        filter.rangeFrom = try query.number("range_from")
        filter.rangeTo = try query.number("range_to")
        filter.actionType = query.text("action_type")?.uppercased()
        filter.actorType = query.text("actor_type")
        filter.actorID = query.text("actor_id")?.lowercased()
        filter.objectID = query.text("object_id")?.lowercased()
        filter.severity = query.text("severity")?.uppercased()
        filter.previous = try sequence("previous_id", query)
        filter.newerThan = try sequence("newer_than_id", query)
        if query.text("include_routine") != nil { filter.includesRoutine = try query.flag("include_routine") }
        filter.groups = try Policy.auditGroups(principal)
        filter.account = principal.acctID
        return filter
    }

    private func sequence(_ name: String, _ query: Query) throws(KMSError) -> Int64? {
        guard let text = query.text(name) else { return nil }
        guard let sequence = Int64(text) else {
            throw .badRequest("Query parameter \"\(name)\" must be an _id from an earlier response")
        }
        return sequence
    }
}
