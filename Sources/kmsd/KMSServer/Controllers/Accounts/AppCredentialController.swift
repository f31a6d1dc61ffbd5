internal import FortanixAPI
internal import GRDB
internal import Hummingbird
internal import KMSStore

/// /sys/v1/apps/{id}/credential and /reset_secret.
struct AppCredentialController {
    let core: KMSCore

    func addRoutes(to routes: RouteTable) {
        routes.on(.get, "/sys/v1/apps/:id/credential") { _, context, principal in
            try await credential(context, principal)
        }
        routes.on(.post, "/sys/v1/apps/:id/reset_secret") { request, context, principal in
            try await reset(request, context, principal)
        }
    }

    private struct ResetRequest: Decodable {
        var secretSize: Int?
        var credentialMigrationPeriod: Int?

        enum CodingKeys: String, CodingKey {
            case secretSize = "secret_size"
            case credentialMigrationPeriod = "credential_migration_period"
        }
    }

    /// The response of /credential, with a field that only kmsd has.
    private struct CredentialResponse: Encodable {
        let standard: AppCredentialResponse
        let isVoteSuspended: Bool

        private enum CodingKeys: String, CodingKey { case isVoteSuspended = "vote_suspended" }

        func encode(to encoder: any Encoder) throws {
            try standard.encode(to: encoder)
            var container = encoder.container(keyedBy: CodingKeys.self)
            if isVoteSuspended { try container.encode(true, forKey: .isVoteSuspended) }
        }
    }

    private func credential(_ context: KMSContext, _ principal: Principal) async throws -> Response {
        let id = try await changeable(context, principal).id
        let (app, isVoteSuspended) = try await core.pool.read { [core] db -> (AppRecord, Bool) in
            guard let app = try AppStore.find(id: id, in: db) else { throw KMSError.noSuchApp }
            try Policy.check(principal, may: .readCredential, app)
            let approver = ApproverCredential(principal: principal, guarded: core.guardedGroups, db: db)
            return (app, try approver.checkReading(app))
        }
        let credential =
            try app.credential.map { AppCredentialResponse.Credential($0) }
            ?? .init(secret: try core.engine.open(app.sealedSecret, as: .appSecret(id: app.id)).text)
        var answer = AppCredentialResponse(appID: app.id, credential: credential)
        if let until = app.previous?.until, until > .now { answer.previousCredential = .init(validUntil: until) }
        let message = "\(app.credential == nil ? "API key" : "Credential") of app \(app.name.quoted) read"
        let event = AuditEvent(.administrative, message, by: principal, context)
        try await core.audit.record(event.about(.app, app.id, named: app.name, groups: app.groups.keys.sorted()))
        return try .json(CredentialResponse(standard: answer, isVoteSuspended: isVoteSuspended))
    }

    private func reset(_ request: Request, _ context: KMSContext, _ principal: Principal) async throws -> Response {
        let id = try await changeable(context, principal).id
        let body = try await request.jsonIfAny(ResetRequest.self)
        let credentials = AppCredentials(engine: core.engine)
        let app = try await core.change(by: principal, context) { [core] db in
            guard var app = try AppStore.find(id: id, in: db) else { throw KMSError.noSuchApp }
            guard app.credential == nil else {
                throw KMSError.badRequest(
                    "The app logs in with a certificate; PATCH it with {\"credential\":{\"secret\":null}} for an API key"
                )
            }
            try Policy.check(principal, may: .readCredential, app)
            let before = app
            let snapshot = try AuditSnapshot(app: app, in: db)
            try credentials.set(nil, size: body.secretSize, migration: body.credentialMigrationPeriod, of: &app)
            try ApproverCredential(principal: principal, guarded: core.guardedGroups, db: db).replace(before, by: &app)
            try AppStore.update(app, in: db)
            let changes = try AuditSnapshot(app: app, in: db).changes(since: snapshot)
            let message = "API key of app \(app.name.quoted) replaced\(changes)"
            let event = AuditEvent(.administrative, message, by: principal, context)
            return (app, event.about(.app, app.id, named: app.name, groups: app.groups.keys.sorted()))
        }
        core.apps.forget(app.id)
        core.endSessions(of: app)
        return try .json(try await core.answer(app, withPermissions: false))
    }

    /// The app that the path names, if the caller may have its credential: whoever has that has the app's rights.
    private func changeable(_ context: KMSContext, _ principal: Principal) async throws -> AppRecord {
        let app = try await core.app(context, principal)
        try Policy.check(principal, may: .readCredential, app)
        return app
    }
}
