internal import FortanixAPI
internal import GRDB
internal import HTTPTypes
internal import Hummingbird
internal import KMSModel
internal import KMSStore

/// /sys/v1/session: login, renewal, choice of account, logout.
///
/// What a session is good for is looked up with every request: a user who was demoted or an app that was disabled
/// loses at once what they have lost.
struct SessionController {
    let core: KMSCore

    func addRoutes(to routes: RouteTable) {
        routes.open(.post, "/sys/v1/session/auth") { request, context in try await login(request, context) }
        routes.open(.post, "/sys/v1/session/refresh") { request, context in
            try await check(try session(request).1, context)
            return .noContent
        }
        routes.open(.post, "/sys/v1/session/reauth") { request, context in try await renew(request, context) }
        routes.open(.post, "/sys/v1/session/terminate") { request, _ in
            let (token, _) = try session(request)
            core.sessions.end(token)
            return .noContent
        }
        routes.open(.post, "/sys/v1/session/select_account") { request, context in try await select(request, context) }
    }

    private func login(_ request: Request, _ context: KMSContext) async throws -> Response {
        switch try await credential(request, context) {
        case .app(let login):
            let id = login.app.id
            let expiry = login.credential == login.app.credentialTag ? nil : login.app.previous?.until
            var response = try answer(try await begin(login, context), .app(id), id, credentialExpiry: expiry)
            if request.headers[.connection] == nil { response.headers[.connection] = AuthResponse.directConnection }
            return response
        case .user(let login):
            return try answer(try await begin(login, context), .user(login.user.id), login.user.id, login)
        }
    }

    /// Opens and records the session of an app that has logged in.
    ///
    /// - Returns: its token.
    private func begin(_ login: Authenticator.AppLogin, _ context: KMSContext) async throws -> String {
        let token = try core.sessions.create(.app(login.app.id), credential: login.credential, service: login.service)
        let isAccepted = try await core.authenticator.app(login.app.id)?.accepts(login.credential) ?? false
        let hasEnded = try await core.authenticator.hasEnded(login.service, ofApp: login.app.id)
        try await confirm(token, if: isAccepted && !hasEnded, of: .app(login.app), context)
        return token
    }

    /// Opens and records the session of a user who has logged in.
    ///
    /// - Returns: its token.
    func begin(
        _ login: UserLogin, _ context: KMSContext, lifetime: Int? = nil, consoleIdle: Int? = nil
    ) async throws -> String {
        let user = login.user
        let token = try core.sessions.create(.user(user.id), lifetime: lifetime, consoleIdle: consoleIdle)
        let isValid = try await core.pool.read { db in
            let current = try UserStore.find(id: user.id, account: user.acctID, in: db)
            guard current?.isEnabled == true, current?.credentialVersion == user.credentialVersion else { return false }
            return try user.totpID != nil || !TOTPStore.isRequired(of: user.id, in: db)
        }
        try await confirm(token, if: isValid, of: .user(Shared(user)), method: login.method, context)
        return token
    }

    /// A revocation during the login ends all sessions but this one, which did not exist yet. So the credential is checked
    /// again after the session is created.
    private func confirm(
        _ token: String, if isValid: Bool, of principal: Principal, method: String = "", _ context: KMSContext
    ) async throws {
        guard isValid else {
            core.sessions.end(token)
            throw KMSError.wrongCredential
        }
        let isPerson = if case .user = principal { true } else { false }
        try await core.audit.record(
            AuditEvent(.authentication, AuditVerb.loggedIn.message(by: principal) + method, by: principal, context),
            isOfPerson: isPerson)
    }

    private enum Login {
        case app(Authenticator.AppLogin)
        case user(UserLogin)
    }

    /// Without a header a client certificate may tell who it is.
    private func credential(_ request: Request, _ context: KMSContext) async throws -> Login {
        if request.headers[.authorization] == nil, let certificate = await context.clientCertificate() {
            return .app(try await core.authenticator.login(certificate: certificate, context))
        }
        switch try Credential(request) {
        case .app(let id, let secret):
            return .app(try await core.authenticator.login(id, secret, context))
        case .user:
            return .user(try await core.authenticateUser(request, for: .session, context))
        case .bearer:
            throw KMSError.unauthenticated("Log in with Basic: an API key, or email and password of a user")
        }
    }

    private func renew(_ request: Request, _ context: KMSContext) async throws -> Response {
        let (token, session) = try session(request)
        try await check(session, context)
        guard !session.isOfConsole else {
            throw KMSError.forbidden("A session of the console is not renewed: sign in again")
        }
        guard let fresh = try core.sessions.renew(token) else { throw KMSError.noSession }
        switch session.owner {
        case .app(let id), .user(let id): return try answer(fresh, session.owner, id)
        }
    }

    private func select(_ request: Request, _ context: KMSContext) async throws -> Response {
        let (token, session) = try session(request)
        guard case .user(let id) = session.owner else {
            throw KMSError.badRequest("Apps belong to one account and cannot select another")
        }
        let wanted = try await request.json(SelectAccountRequest.self).acctID.lowercased()
        guard let user = try await core.authenticator.user(id, wanted), user.isActive else {
            throw KMSError.notFound("account does not exist")
        }
        guard !user.lacksRequiredTOTP else { throw KMSError.enrollmentRequired }
        guard core.sessions.select(account: wanted, for: token) else { throw KMSError.noSession }
        return try .json([String: String]())
    }

    /// An app's session is as good as the app; a user's needs no account for this.
    private func check(_ session: Sessions.Session, _ context: KMSContext) async throws {
        guard case .app = session.owner else { return }
        _ = try await core.authenticator.principal(of: session, context)
    }

    func session(_ request: Request) throws -> (String, Sessions.Session) {
        guard case .bearer(let token) = try Credential(request) else { throw KMSError.noCredential }
        guard let session = core.sessions.use(token) else { throw KMSError.noSession }
        return (token, session)
    }

    private func answer(
        _ token: String, _ owner: Sessions.Owner, _ id: String, _ login: UserLogin? = nil,
        credentialExpiry: Timestamp? = nil
    ) throws
        -> Response
    {
        var response = AuthResponse(accessToken: token, expiresIn: owner.idleLimit, entityID: id)
        (response.recoveryCodes, response.recoveryCodesLeft) = (login?.recoveryCodes, login?.recoveryCodesLeft)
        response.credentialValidUntil = credentialExpiry
        return try .json(response)
    }
}
