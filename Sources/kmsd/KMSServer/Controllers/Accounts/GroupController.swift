internal import FortanixAPI
internal import GRDB
internal import Hummingbird
internal import KMSStore

/// /sys/v1/groups.
struct GroupController {
    let core: KMSCore

    func addRoutes(to routes: RouteTable) {
        routes.on(.get, "/sys/v1/groups") { request, _, principal in try await list(Query(request), principal) }
        routes.on(.get, "/sys/v1/groups/:id") { request, context, principal in
            let withCounts = try Query(request).flag("with_counts")
            let group = try await core.group(context, principal)
            return try .json(
                try await core.pool.read { db in try shown(group, to: principal, withCounts: withCounts, in: db) })
        }
        routes.on(.post, "/sys/v1/groups") { request, context, principal in
            try Policy.check(principal, may: .createGroup)
            let change = try await request.json(Change.self, refusing: RefusedField.ofGroups)
            return try await create(change, context, principal)
        }
        routes.on(.patch, "/sys/v1/groups/:id") { request, context, principal in
            let id = try await core.group(context, principal).groupID
            try Policy.check(principal, may: .changeGroup, in: [id])
            let change = try await request.json(Change.self, refusing: RefusedField.ofGroups)
            return try await update(id, change, context, principal)
        }
        routes.on(.delete, "/sys/v1/groups/:id") { _, context, principal in
            let group = try await core.group(context, principal)
            try Policy.check(principal, may: .deleteGroup)
            return try await delete(group, context, principal)
        }
    }

    private func list(_ query: Query, _ principal: Principal) async throws -> Response {
        try Policy.check(principal, may: .readGroup)
        let listing = try Listing(query, names: ("group_id", "name"))
        let filter = try query.text("filter").map { text throws(KMSError) in try ListFilter.ofGroups(text) }
        let withCounts = try query.flag("with_counts")
        return try await listing.answer(core.pool) { range, db, add in
            try GroupStore.forEach(range, filter, account: principal.acctID, in: db) { id, name in
                !principal.sees(group: id) || add(.init(id: id, name: name))
            }
        } item: { id, db in
            let group = try GroupStore.find(id: id, account: principal.acctID, in: db)
            return try group.map { try shown($0, to: principal, withCounts: withCounts, in: db) }
        }
    }

    /// The group with the fields that are not stored.
    private func shown(_ group: Group, to principal: Principal, withCounts: Bool = false, in db: Database) throws
        -> Group
    {
        var group = group
        group.approversWithAssignedPassword = try ApproverStore.withAssignedPassword(
            group.approvalPolicy?.approvers ?? [], account: group.acctID, in: db)
        guard withCounts else { return group }
        let count = try GroupStore.count(
            in: group.groupID, account: principal.acctID, Policy.visibleApps(to: principal), in: db)
        group.numSobj = count.objects
        group.numApp = count.apps
        return group
    }

    private struct Change: Decodable {
        var fields: GroupRequest
        var configurations: ClientConfigurations

        init(from decoder: any Decoder) throws {
            fields = try GroupRequest(from: decoder)
            configurations = try ClientConfigurations(from: decoder)
        }

        func saveConfigurations(of id: String, in db: Database) throws {
            guard let value = configurations.value else { return }
            try ClientConfigurationStore.set(value, of: .group(id), in: db)
        }
    }

    private func create(_ change: Change, _ context: KMSContext, _ principal: Principal) async throws -> Response {
        try change.configurations.check()
        var group = Group(
            groupID: newID(), name: try FieldRules.name(change.fields.name),
            description: try FieldRules.description(change.fields.description), acctID: principal.acctID,
            createdAt: .now)
        group.creator = principal.creator
        let created = try await core.change(by: principal, context) { [group, core] db in
            var group = group
            // An empty policy is more likely a mistake than the wish for an unprotected group.
            if case .remove? = change.fields.approvalPolicy {
                throw KMSError.badRequest("\"approval_policy\" is empty; name the approvers, or leave the field out")
            }
            if case .set(let policy)? = change.fields.approvalPolicy {
                try Policy.check(principal, maySet: policy, replacing: group.approvalPolicy, in: db)
                group.approvalPolicy = policy
            }
            try GroupStore.insert(group, in: db)
            try change.saveConfigurations(of: group.groupID, in: db)
            try core.guardedGroups.update(in: db)
            let event = AuditEvent(.administrative, "Group \(group.name.quoted) created", by: principal, context)
            return (
                try shown(group, to: principal, in: db),
                event.about(.group, group.groupID, named: group.name, groups: [group.groupID])
            )
        }
        return try .json(created, status: .created)
    }

    private func update(
        _ id: String, _ change: Change, _ context: KMSContext, _ principal: Principal
    ) async throws -> Response {
        try Policy.checkApproval(principal, changing: id)
        try change.configurations.check()
        let updated = try await core.change(by: principal, context) { [core] db in
            guard var group = try GroupStore.find(id: id, account: principal.acctID, in: db) else {
                throw KMSError.notFound("group does not exist")
            }
            let snapshot = try AuditSnapshot(group, configured: .group(id), in: db)
            if let name = change.fields.name { group.name = try FieldRules.name(name) }
            if let description = try FieldRules.description(change.fields.description) {
                group.description = description
            }
            switch change.fields.approvalPolicy {
            case .set(let policy)?:
                try Policy.check(principal, maySet: policy, replacing: group.approvalPolicy, in: db)
                group.approvalPolicy = policy
            case .remove?: group.approvalPolicy = nil
            case nil: break
            }
            try GroupStore.update(group, in: db)
            try change.saveConfigurations(of: id, in: db)
            try SuspendedVotes.prune(in: db)
            try core.guardedGroups.update(in: db)
            let changes = try AuditSnapshot(group, configured: .group(id), in: db).changes(since: snapshot)
            let message = "Group \(group.name.quoted) updated\(changes)"
            let event = AuditEvent(.administrative, message, by: principal, context)
            return (
                try shown(group, to: principal, in: db),
                event.about(.group, group.groupID, named: group.name, groups: [group.groupID])
            )
        }
        return try .json(updated)
    }

    private func delete(_ group: Group, _ context: KMSContext, _ principal: Principal) async throws -> Response {
        try Policy.checkApproval(principal, changing: group.groupID)
        try await core.change(by: principal, context) { [core] db in
            try GroupStore.delete(group.groupID, in: db)
            try SuspendedVotes.prune(in: db)
            try core.guardedGroups.update(in: db)
            let event = AuditEvent(.administrative, "Group \(group.name.quoted) deleted", by: principal, context)
            return ((), event.about(.group, group.groupID, named: group.name, groups: [group.groupID]))
        }
        return .noContent
    }
}

extension KMSCore {
    /// The group that the path names.
    func group(_ context: KMSContext, _ principal: Principal) async throws -> Group {
        try Policy.check(principal, may: .readGroup)
        let id = context.pathID
        let group = try await pool.read { db in
            try GroupStore.find(id: id, account: principal.acctID, in: db)
        }
        guard let group, principal.sees(group: group.groupID) else { throw KMSError.notFound("group does not exist") }
        return group
    }
}
