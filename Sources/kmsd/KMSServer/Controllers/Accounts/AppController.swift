internal import FortanixAPI
internal import Hummingbird
internal import KMSModel
internal import KMSStore

/// /sys/v1/apps.
struct AppController {
    let core: KMSCore

    func addRoutes(to routes: RouteTable) {
        routes.on(.get, "/sys/v1/apps") { request, _, principal in try await list(Query(request), principal) }
        routes.on(.post, "/sys/v1/apps") { request, context, principal in
            let change = try await request.json(AppChange.self, refusing: RefusedField.ofApps)
            return try await create(change, Query(request), context, principal)
        }
        routes.on(.get, "/sys/v1/apps/client_configs") { _, _, principal in try await configurations(principal) }
        routes.on(.get, "/sys/v1/apps/:id") { request, context, principal in
            let withPermissions = try Query(request).flag("group_permissions")
            return try .json(
                try await core.answer(try await core.app(context, principal), withPermissions: withPermissions))
        }
        routes.on(.patch, "/sys/v1/apps/:id") { request, context, principal in
            let app = try await core.app(context, principal)
            try Policy.check(principal, may: .changeApp, app)
            let change = try await request.json(AppChange.self, refusing: RefusedField.ofApps)
            return try await update(app, change, Query(request), context, principal)
        }
        routes.on(.delete, "/sys/v1/apps/:id") { _, context, principal in
            let app = try await core.app(context, principal)
            try Policy.check(principal, may: .deleteApp, app)
            return try await delete(app.id, context, principal)
        }
    }

    private func list(_ query: Query, _ principal: Principal) async throws -> Response {
        try Policy.check(principal, may: .readApp)
        let listing = try Listing(query, names: ("app_id", "name"), nameAlias: "app_name", hasLastUse: true)
        let withPermissions = try query.flag("group_permissions")
        let wanted = AppQuery(
            account: principal.acctID, scope: Policy.visibleApps(to: principal),
            group: query.text("group_id")?.lowercased(), role: query.text("role")?.lowercased(),
            filter: try query.text("filter").map { text throws(KMSError) in try ListFilter.ofApps(text) })
        return try await listing.answer(core.pool) { range, db, add in
            try AppStore.forEach(wanted, range, in: db) { id, name in add(.init(id: id, name: name)) }
        } item: { id, db -> App? in
            guard let app = try AppStore.find(id: id, in: db), Policy.isVisible(app, to: principal) else { return nil }
            let lastUse = try UsageStore.lastUse(ofApp: id, account: app.acctID, in: db)
            return app.wire(withPermissions: withPermissions, lastUse: lastUse)
        }
    }

    private func create(
        _ change: AppChange, _ query: Query, _ context: KMSContext, _ principal: Principal
    ) async throws -> Response {
        var app = AppRecord(
            id: newID(), acctID: principal.acctID, name: try FieldRules.name(change.request.name), createdAt: .now,
            groups: [:], secretHash: .init(""), sealedSecret: [])
        try change.apply(to: &app)
        try Policy.check(principal, may: .createApp, app)
        try AppCredentials(engine: core.engine).set(
            change.request.credential, size: change.request.secretSize, migration: nil, of: &app)
        try await core.change(by: principal, context) { [app] db in
            try change.checkGroups(of: app, in: db)
            try AppStore.insert(app, in: db)
            try change.saveConfigurations(of: app, in: db)
            return ((), app.event("created", context, principal))
        }
        let withPermissions = try query.flag("group_permissions")
        return try .json(app.wire(withPermissions: withPermissions, lastUse: .never), status: .created)
    }

    /// The groups that the app has and those that it gets or loses must all be the caller's: otherwise an app with
    /// rights elsewhere could be taken over.
    private func update(
        _ app: AppRecord, _ change: AppChange, _ query: Query, _ context: KMSContext, _ principal: Principal
    ) async throws -> Response {
        let credentials = AppCredentials(engine: core.engine)
        let updated = try await core.change(by: principal, context) { [core] db in
            guard let before = try AppStore.find(id: app.id, in: db) else { throw KMSError.noSuchApp }
            let snapshot = try AuditSnapshot(app: before, in: db)
            var app = before
            try change.apply(to: &app)
            try Policy.check(principal, may: .changeApp, before, app)
            if let credential = change.request.credential {
                try credentials.set(
                    credential, size: change.request.secretSize, migration: change.request.credentialMigrationPeriod,
                    of: &app)
                try ApproverCredential(principal: principal, guarded: core.guardedGroups, db: db)
                    .replace(before, by: &app)
            }
            try change.checkGroups(of: app, in: db)
            try KeyStore.checkIDs(of: app, since: before, in: db)
            try AppStore.update(app, in: db)
            try change.saveConfigurations(of: app, in: db)
            let verb = change.request.credential == nil ? "updated" : "updated, with a new credential"
            let changes = try AuditSnapshot(app: app, in: db).changes(since: snapshot)
            return (app, app.event(verb + changes, context, principal))
        }
        core.apps.forget(app.id)
        if change.request.credential != nil { core.endSessions(of: updated) }
        // They do not come to life again with the app.
        if !updated.enabled { core.sessions.endAll(of: .app(app.id)) }
        let withPermissions = try query.flag("group_permissions")
        return try .json(try await core.answer(updated, withPermissions: withPermissions))
    }

    private func delete(_ id: String, _ context: KMSContext, _ principal: Principal) async throws -> Response {
        try await core.change(by: principal, context) { db in
            guard let app = try AppStore.find(id: id, in: db) else { throw KMSError.noSuchApp }
            try Policy.check(principal, may: .deleteApp, app)
            try AppStore.delete(app, in: db)
            return ((), app.event("deleted", context, principal))
        }
        core.apps.forget(id)
        core.sessions.endAll(of: .app(id))
        return .noContent
    }

    /// The account's settings, over them those of the app's groups, its default group last, and over these its own.
    private func configurations(_ principal: Principal) async throws -> Response {
        guard case .app(let app) = principal else {
            throw KMSError.forbidden("Requested operation is not allowed: it needs the session of an app")
        }
        let groups = app.groups.keys.sorted().filter { $0 != app.defaultGroup } + [app.defaultGroup].compactMap(\.self)
        let merged = try await core.pool.read { db in
            var owners = [ClientConfigurationStore.Owner.account(app.acctID)]
            for group in groups { owners.append(.group(group)) }
            owners.append(.app(app.id))
            return try owners.reduce(JSONValue.object([:])) { merged, owner in
                ClientConfigurations.merge(merged, try ClientConfigurationStore.value(of: owner, in: db) ?? .null)
            }
        }
        return try .json(merged)
    }
}

extension AppRecord {
    func event(_ verb: String, _ context: KMSContext, _ principal: Principal) -> AuditEvent {
        AuditEvent(.administrative, "App \(name.quoted) \(verb)", by: principal, context)
            .about(.app, id, named: name, groups: groups.keys.sorted())
    }
}

extension KMSCore {
    /// The app that the path names.
    func app(_ context: KMSContext, _ principal: Principal) async throws -> AppRecord {
        try Policy.check(principal, may: .readApp)
        guard let app = try await authenticator.app(context.pathID), Policy.isVisible(app.value, to: principal) else {
            throw KMSError.noSuchApp
        }
        return app.value
    }

    /// The app as the API shows it.
    func answer(_ app: AppRecord, withPermissions: Bool) async throws -> App {
        let lastUse = try await pool.read { db in
            try UsageStore.lastUse(ofApp: app.id, account: app.acctID, in: db)
        }
        return app.wire(withPermissions: withPermissions, lastUse: lastUse)
    }

    /// Frees the sessions of a replaced credential. During a grace period they stay, and `accepts` refuses them after it.
    func endSessions(of app: AppRecord) {
        if app.previous == nil { sessions.endAll(of: .app(app.id)) }
    }
}

extension KMSError {
    static var noSuchApp: KMSError { notFound("app does not exist") }
}
