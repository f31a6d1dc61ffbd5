// SPDX-License-Identifier: Apache-2.0
internal import FortanixAPI
internal import FoundationEssentials
internal import GRDB
internal import Hummingbird
internal import KMSStore

/// /sys/v1/service_credentials: an app derives credentials that can do less than its own, and ends them.
struct ServiceCredentialController {
    let core: KMSCore

    func addRoutes(to routes: RouteTable) {
        routes.on(.post, ServiceScope.path) { request, context, principal in
            try await derive(request, context, principal)
        }
        routes.on(.delete, ServiceScope.path + "/:id") { _, context, principal in try await end(context, principal) }
    }

    private func derive(_ request: Request, _ context: KMSContext, _ principal: Principal) async throws -> Response {
        let app = try app(principal)
        let scope = try await request.json(ServiceScope.self)
        try check(id: scope.id)
        guard ServiceScope.isValid(service: scope.service) else {
            throw KMSError.badRequest("Field \"service\" must be lowercase letters, digits and hyphens")
        }
        guard !scope.keys.isEmpty, !scope.isTooLarge else {
            throw KMSError.badRequest(
                "Field \"keys\" needs a name, and takes at most \(ServiceScope.maxKeyBytes) bytes")
        }
        // Otherwise a stolen API key would outlast its replacement.
        guard try await presentedCredential(request, context) == app.credentialTag else {
            throw KMSError.forbidden("Requested operation is not allowed: this API key was replaced; use the new one")
        }
        guard try await !core.authenticator.hasEnded(scope, ofApp: app.id) else {
            throw KMSError.conflict("The credential with this id has ended; choose another id")
        }
        let key = try core.authenticator.services.apiKey(for: scope, of: app)
        let keys = scope.keys.map(\.quoted).joined(separator: ", ")
        let message = "Credential \(scope.id) of the service \(scope.service.quoted) derived, for \(keys)"
        try await core.audit.record(event(message, app, principal, context))
        return try .json(ServiceScope.Issued(apiKey: key), status: .created)
    }

    private func end(_ context: KMSContext, _ principal: Principal) async throws -> Response {
        let app = try app(principal)
        let id = context.pathID
        try check(id: id)
        try await core.change(by: principal, context) { db in
            try EndedServices.add(id, ofApp: app.id, in: db)
            return ((), event("Credential \(id) of a service ended", app, principal, context))
        }
        core.sessions.endServices { owner, scope in owner == .app(app.id) && scope.id == id }
        return .noContent
    }

    private func app(_ principal: Principal) throws(KMSError) -> AppRecord {
        guard case .app(let app) = principal else {
            throw .forbidden("Requested operation is not allowed: it needs the session of an app")
        }
        return app.value
    }

    private func check(id: String) throws(KMSError) {
        guard UUID(uuidString: id)?.uuidString.lowercased() == id else {
            throw .badRequest("The id must be a UUID in lowercase")
        }
    }

    private func presentedCredential(_ request: Request, _ context: KMSContext) async throws -> CredentialTag? {
        switch try Credential(request) {
        case .bearer(let token): core.sessions.use(token)?.credential
        case .app(let id, let secret): try await core.authenticator.login(id, secret, context).credential
        case .user: nil
        }
    }

    private func event(_ message: String, _ app: AppRecord, _ principal: Principal, _ context: KMSContext) -> AuditEvent
    {
        AuditEvent(.administrative, message, by: principal, context)
            .about(.app, app.id, named: app.name, groups: app.groups.keys.sorted())
    }
}
