package import FortanixAPI
internal import GRDB
package import Hummingbird
internal import KMSModel
package import KMSStore
package import KMSSupport
internal import NIOPosix
internal import OpenSSLCrypto

/// Finds out who makes a request.
package struct Authenticator: Sendable {
    let pool: DatabasePool
    let apps: RecordCache<Shared<AppRecord>>
    let sessions: Sessions
    let services: ServiceCredentials
    let throttle: LoginThrottle
    let failures: FailedLogins
    let work: LoginWork
    let audit: AuditLog
    let context: LibraryContext
    let blocking: NIOThreadPool

    /// Bearer token, or an API key as Basic, which is allowed on every request.
    package func principal(of request: Request, context: KMSContext) async throws -> Principal {
        switch try Credential(request) {
        case .bearer(let token):
            guard let session = sessions.use(token) else { throw KMSError.noSession }
            return try await principal(of: session, context)
        case .app(let id, let secret):
            return .app(try await login(id, secret, context).app)
        case .user:
            throw KMSError.unauthenticated("Users log in at /sys/v1/session/auth and then send the token as Bearer")
        }
    }

    /// As `principal(of:context:)` for what is in memory: the app of a bearer token. nil when more is needed to know.
    func known(_ authorization: String, from address: String?) throws -> Principal? {
        guard case .bearer(let token) = try Credential(authorization), let session = sessions.use(token),
            case .app(let id) = session.owner, let app = apps.cached(id)
        else { return nil }
        // The ordinary path rejects the request and records why.
        return try? principal(app, in: session, from: address)
    }

    private func principal(_ app: Shared<AppRecord>?, in session: Sessions.Session, from address: String?) throws
        -> Principal
    {
        guard let app, app.accepts(session.credential) else { throw KMSError.noSession }
        try app.checkAddress(address)
        return .app(app.restricted(to: session.service))
    }

    package func principal(of session: Sessions.Session, _ context: KMSContext) async throws -> Principal {
        switch session.owner {
        case .app(let id):
            do {
                return try principal(try await app(id), in: session, from: context.clientAddress)
            } catch {
                try await recordDeniedAddress(error, .app(id), context)
                throw error
            }
        case .user(let id):
            guard let account = session.account, let user = try await user(id, account), user.isActive else {
                throw KMSError.noAccountSelected
            }
            guard !user.lacksRequiredTOTP else { throw KMSError.enrollmentRequired }
            return .user(Shared(user))
        }
    }

    package struct AppLogin: Sendable {
        package var app: Shared<AppRecord>
        /// The credential that was presented: the current one, or the previous API key.
        package var credential: CredentialTag
        package var service: ServiceScope? { app.service }
    }

    /// The app with this API key; with an empty secret, the app whose certificate the client has shown.
    package func login(_ id: String, _ secret: Secret, _ context: KMSContext) async throws -> AppLogin {
        if let derived = services.open(secret, ofApp: id) { return try await login(id, derived, context) }
        return try await attempt(.app(id), context) { () -> AppLogin in
            let login: AppLogin
            if secret.isEmpty, let certificate = await context.clientCertificate() {
                let found = try await app(id, certificate)
                login = AppLogin(app: found, credential: found.credentialTag)
            } else {
                login = try await app(id, secret)
            }
            try login.app.checkAddress(context.clientAddress)
            return login
        }
    }

    private func login(_ id: String, _ derived: ServiceCredentials.Content, _ context: KMSContext) async throws
        -> AppLogin
    {
        try await attempt(.service(app: id, id: derived.scope.id), context) { () -> AppLogin in
            guard let app = try await app(id), try services.isCurrent(derived, for: app),
                try await !hasEnded(derived.scope, ofApp: id)
            else { throw KMSError.wrongCredential }
            try app.checkAddress(context.clientAddress)
            return AppLogin(app: app.restricted(to: derived.scope), credential: derived.parent)
        }
    }

    func hasEnded(_ service: ServiceScope?, ofApp app: String) async throws -> Bool {
        guard let service else { return false }
        return try await pool.read { db in try EndedServices.contains(service.id, ofApp: app, in: db) }
    }

    /// The only app that the certificate belongs to.
    package func login(certificate: [UInt8], _ context: KMSContext) async throws -> AppLogin {
        let hash = try Digest.hash(certificate, .sha256, in: self.context)
        let name = Hex.text(hash)
        return try await attempt(.certificate(name), context) { () -> AppLogin in
            let found = try await app(certificate, hash)
            try found.checkAddress(context.clientAddress)
            return AppLogin(app: found, credential: found.credentialTag)
        }
    }

    /// Checks a user's password.
    ///
    /// - Parameter secondStep: runs within the attempt, so its failures count towards the login limit.
    func login<Result>(
        user email: String, _ password: Secret, _ context: KMSContext, secondStep: (UserRecord) async throws -> Result
    ) async throws -> Result {
        try await attempt(.user(email), context) {
            guard failures.beginHashing(from: context.clientAddress) else {
                throttle.throttled.add()
                throw KMSError(.tooManyRequests, "Too many failed logins from your address; try again in a second")
            }
            defer { failures.finishHashing(from: context.clientAddress) }
            return try await secondStep(user(email, password))
        }
    }

    /// Slows guesses down and records those that fail.
    private func attempt<Owner>(
        _ claim: LoginClaim, _ context: KMSContext, _ body: () async throws -> Owner
    ) async throws -> Owner {
        try await throttle.begin(claim.name, from: context.clientAddress)
        do {
            let owner = try await body()
            throttle.finish(claim.name, from: context.clientAddress, .success)
            return owner
        } catch {
            let refusal = error as? KMSError
            // A prompt for the second factor is no failure, and must not reset the count either.
            let isWrong = refusal?.status == .unauthorized && refusal != .codeRequired && refusal != .enrollmentRequired
            throttle.finish(claim.name, from: context.clientAddress, isWrong ? .failure : .undecided)
            if isWrong { try await recordFailure(claim, context, isWrongCode: refusal == .wrongCode) }
            try await recordDeniedAddress(error, claim, context)
            throw error
        }
    }

    /// A valid credential from a denied address may be stolen, so it counts as a failed login. It is not a guess, so
    /// it is not throttled.
    private func recordDeniedAddress(_ error: any Error, _ claim: LoginClaim, _ context: KMSContext) async throws {
        guard (error as? KMSError)?.status == .forbidden else { return }
        throttle.refused.add()
        try await recordFailure(claim, context)
    }

    private func recordFailure(_ claim: LoginClaim, _ context: KMSContext, isWrongCode: Bool = false) async throws {
        work.count { $0.throttled += 1 }
        let owner = try await pool.read { db in try claim.owner(in: db) }
        work.count { $0.reads += 1 }
        var source = FailedLogins.Source(
            address: context.clientAddress, actorType: claim.actorType, actor: owner?.id, account: owner?.account)
        guard failures.count(source) else { return }
        source.actor = owner?.id ?? claim.recordedID
        // Of names that nobody has, only the operator of the machine learns.
        context.logger.notice(
            "login failed",
            metadata: [
                "type": "\(claim.actorType)", "id": "\(source.actor ?? "-")", "client": "\(source.address ?? "-")",
            ])
        let detail = isWrongCode ? " (correct password, wrong code)" : ""
        var event = AuditEvent(failedLogins: detail, source)
        event.started = context.started
        try await audit.record(event)
        work.count { $0.records += 1 }
    }

    // MARK: Apps

    /// Every failure has hashed once, compared twice and read the database once, whether the app exists or not: what
    /// the cache knows is read again.
    private func app(_ id: String, _ secret: Secret) async throws -> AppLogin {
        let hash = Secret(try secret.withBytes { try Digest.hash($0, .sha256, in: context) })
        work.count { $0.hashes += 1 }
        let known = apps.cached(id)
        let app: Shared<AppRecord>? = if let known { known } else { try await apps.value(id) { try await read(id) } }
        let isPresent = equals(app?.secretHash, hash)
        let isPrevious = equals(app?.previous?.hash, hash)
        if let app, app.credential == nil, isPresent || isPrevious {
            let credential = CredentialTag(hash)
            if app.accepts(credential) { return AppLogin(app: app, credential: credential) }
        }
        if known != nil { _ = try await read(id) }
        throw KMSError.wrongCredential
    }

    private func equals(_ stored: Secret?, _ hash: Secret) -> Bool {
        work.count { $0.comparisons += 1 }
        return (stored ?? Authenticator.noHash).equals(hash)
    }

    private func read(_ id: String) async throws -> Shared<AppRecord>? {
        work.count { $0.reads += 1 }
        return try await find(id)
    }

    /// Every failure has hashed, read the database and checked the certificate once, as above.
    private func app(_ id: String, _ certificate: [UInt8]) async throws -> Shared<AppRecord> {
        let hash = try Digest.hash(certificate, .sha256, in: context)
        work.count { $0.hashes += 1 }
        let known = apps.cached(id)
        let app: Shared<AppRecord>? = if let known { known } else { try await apps.value(id) { try await read(id) } }
        let able = app?.enabled ?? false ? app : nil
        let isRight: Bool =
            if let shown = ClientCertificate(der: certificate, in: context) {
                isRight(shown, hash, for: able?.value)
            } else {
                false
            }
        if isRight, let able { return able }
        if known != nil { _ = try await read(id) }
        throw KMSError.wrongCredential
    }

    private func app(_ certificate: [UInt8], _ hash: [UInt8]) async throws -> Shared<AppRecord> {
        guard let shown = ClientCertificate(der: certificate, in: context) else { throw KMSError.wrongCredential }
        let candidates = try await pool.read { db in
            try AppStore.all(certificateHash: hash, in: db) + AppStore.allWithAuthority(in: db)
        }
        let found = candidates.filter { $0.enabled && isRight(shown, hash, for: $0) }
        guard let app = found.first, found.count == 1 else { throw KMSError.wrongCredential }
        return Shared(app)
    }

    /// - Parameter app: nil: there is none, which takes the time of the check all the same.
    private func isRight(_ shown: ClientCertificate, _ hash: [UInt8], for app: AppRecord?) -> Bool {
        work.count { $0.comparisons += 1 }
        switch app?.credential {
        case .certificate? where app?.certificateHash == hash && shown.isValidNow:
            return true
        case .trustedAuthority(let authority)?:
            return shown.belongs(to: authority)
        case nil, .secret?, .certificate?:
            _ = shown.belongs(to: shown.ownAuthority)
            return false
        }
    }

    package func app(_ id: String) async throws -> Shared<AppRecord>? {
        try await apps.value(id) { try await find(id) }
    }

    private func find(_ id: String) async throws -> Shared<AppRecord>? {
        try await pool.read { db in try AppStore.find(id: id, in: db).map { Shared($0) } }
    }

    // MARK: Users

    /// Takes equally long for users that do not exist.
    private func user(_ email: String, _ password: Secret) async throws -> UserRecord {
        let user = try await pool.read { db in try UserStore.find(email: email, in: db) }
        work.count { $0.reads += 1 }
        guard try await matches(password, user), let user, user.isEnabled else { throw KMSError.wrongCredential }
        return user
    }

    package func matches(_ password: Secret, _ user: UserRecord?) async throws -> Bool {
        let hash = user?.passwordHash ?? Authenticator.nobody
        work.count { $0.hashes += 1 }
        work.count { $0.comparisons += 1 }
        return try await blocking.runIfActive { [context] in
            try PasswordHash.matches(password, hash, in: context)
        }
    }

    package func user(_ id: String, _ account: String) async throws -> UserRecord? {
        try await pool.read { db in try UserStore.find(id: id, account: account, in: db) }
    }

    /// The user's memberships of all accounts, invitations included.
    package func memberships(of id: String) async throws -> [UserRecord] {
        try await pool.read { db in try UserStore.memberships(of: id, in: db) }
    }

    /// A hash that no password has, with the usual cost.
    private static var nobody: String {
        "$scrypt$ln=15,r=8,p=1$AAAAAAAAAAAAAAAAAAAAAA==$AAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAA="
    }

    /// As long as a SHA-256 and, for that would be to break it, never one of a secret.
    private static var noHash: Secret { Secret([UInt8](repeating: 0, count: 32)) }
}

extension Authenticator {
    /// The token and the user of a user's session, which need not have selected an account.
    package func userSession(of request: Request) throws -> (token: String, user: String) {
        guard case .bearer(let token) = try Credential(request) else { throw KMSError.noCredential }
        guard let session = sessions.use(token) else { throw KMSError.noSession }
        guard case .user(let id) = session.owner else {
            throw KMSError.forbidden("Requested operation is not allowed: it needs a user session")
        }
        return (token, id)
    }
}
