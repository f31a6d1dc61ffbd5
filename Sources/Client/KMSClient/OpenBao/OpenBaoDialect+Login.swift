// SPDX-License-Identifier: Apache-2.0
internal import KMSBackend
internal import KMSModel
internal import KMSSupport
internal import KMSTransport

// How each auth method turns a credential into a token.

extension OpenBaoDialect {
    func checkForm(of credential: Secret) throws(BackendError) {
        guard !credential.isEmpty else { return }
        let form = CredentialForm(of: credential)
        switch way {
        case .token:
            let need = "a token; for other credentials, set auth = \"approle\", \"userpass\" or \"jwt\""
            try form.require(oneOf: .transitToken, .unknown, need: need)
        case .approle: try form.require(oneOf: .nameAndSecret, need: "ROLE_ID:SECRET_ID")
        case .userpass: try form.require(oneOf: .nameAndSecret, need: "USER:PASSWORD")
        case .jwt, .kubernetes: try form.require(oneOf: .jwt, need: "a JWT; to use jwt_file, omit the PIN and api_key")
        case .agent: try form.require(need: "none with auth = \"agent\"; omit the PIN and api_key")
        }
    }

    func logIn(
        _ credential: Secret, on session: KMSSession, deadline: Deadline
    ) throws(BackendError) -> SessionToken {
        switch way {
        case .token: try lookUp(credential, on: session, deadline: deadline)
        case .agent: try lookUpAgentToken(credential, on: session, deadline: deadline)
        case .approle, .userpass: try logInWithoutLockout(credential, on: session, deadline: deadline)
        case .jwt, .kubernetes: try logIn(jwt: credential, on: session, deadline: deadline)
        }
    }

    // MARK: Auth methods that issue a token

    private func logInWithoutLockout(
        _ credential: Secret, on session: KMSSession, deadline: Deadline
    ) throws(BackendError) -> SessionToken {
        guard let lockout else { return try logIn(named: credential, on: session, deadline: deadline) }
        return try lockout.run(credential, deadline: deadline) { () throws(BackendError) in
            try logIn(named: credential, on: session, deadline: deadline)
        }
    }

    private func logIn(
        named credential: Secret, on session: KMSSession, deadline: Deadline
    ) throws(BackendError) -> SessionToken {
        let colon = UInt8(ascii: ":")
        var credential = credential
        // Unlike a password, a secret ID has no spaces.
        if way == .approle, let word = try? SecretText.word(credential) { credential = word }
        let (name, secret) = credential.withBytes { bytes in
            (
                String(decoding: bytes.prefix(bytes.firstIndex(of: colon) ?? 0), as: UTF8.self),
                Secret(bytes.drop { $0 != colon }.dropFirst())
            )
        }
        guard !name.isEmpty, !secret.isEmpty else {
            let form = way == .approle ? "ROLE_ID:SECRET_ID" : "USER:PASSWORD"
            throw BackendError(.unauthenticated, "login: the credential must be \(form)")
        }
        var body = JSONText()
        if way == .approle { body.add("role_id", name) }
        secret.withBytes { body.add(way == .approle ? "secret_id" : "password", utf8: $0) }
        var request = HTTPRequest(.post, path.login(user: way == .approle ? nil : name), body: (consume body).finish())
        let report = LoginReport(way == .approle ? "the role ID and secret ID" : "the user name and password")
        let remedy =
            "Check the credential, that it has not expired, and the settings auth, auth_mount and namespace. Five"
            + " failed logins lock it for 15 minutes; see \"Lockout\" in openbao.md."
        return try issueToken(&request, hiding: secret, report, remedy: remedy, on: session, deadline: deadline)
    }

    /// An empty credential stands for the JWT in `jwt_file`.
    private func logIn(
        jwt credential: Secret, on session: KMSSession, deadline: Deadline
    ) throws(BackendError) -> SessionToken {
        var jwt = credential
        var report = LoginReport("the JWT")
        var readFailure: CredentialError?
        if credential.isEmpty, let file = settings.jwtFile {
            (jwt, readFailure) = try file.current()
            report = file.report
        }
        guard JWT.isJWT(jwt) else {
            throw BackendError(
                .unauthenticated, "login: the credential is not a JWT; to use jwt_file, omit the PIN and api_key")
        }
        var body = JSONText()
        if let role = settings.role { body.add("role", role) }
        jwt.withBytes { body.add("jwt", utf8: $0) }
        var request = HTTPRequest(.post, path.login(user: nil), body: (consume body).finish())
        let remedy =
            "Check auth_role and auth_mount, that the JWT has not expired, and that the role accepts its subject"
            + " and audience."
        do throws(BackendError) {
            return try issueToken(&request, hiding: jwt, report, remedy: remedy, on: session, deadline: deadline)
        } catch {
            guard error.kind == .unauthenticated, let readFailure else { throw error }
            var refusal = error
            refusal.message += "; a cached JWT was used: \(readFailure.description)"
            throw refusal
        }
    }

    /// - Parameters:
    ///   - request: the login, whose body is wiped.
    ///   - remedy: for a refused credential.
    private func issueToken(
        _ request: inout HTTPRequest, hiding secret: Secret, _ report: LoginReport, remedy: String,
        on session: KMSSession, deadline: Deadline
    ) throws(BackendError) -> SessionToken {
        defer { request.wipeBody() }
        request.wantedHeader = OpenBaoLastWrite.indexHeader
        var response = try session.send(request, deadline: deadline)
        defer { response.wipeBody() }
        session.noteLogin(isRefused: !response.isSuccess)
        guard response.isSuccess else {
            var error = refusal(of: response, hiding: secret)
            if error.kind == .unauthenticated { error.remedy = error.remedy ?? remedy }
            throw error
        }
        if response.wantedHeader != nil { lastWrite.note(response) }
        let answer = try WireJSON.decode(OpenBaoLogin.self, response, doing: "login")
        guard let auth = answer.auth, let token = auth.clientToken, !token.isEmpty else {
            throw BackendError(
                .unauthenticated, "login: the KMS requires more than a name and secret, such as a second factor")
        }
        return SessionToken(
            header: Secret("Bearer " + token), owner: auth.entityID ?? "", life: .lease(auth.leaseDuration ?? 0),
            report: report.adding(auth))
    }

    // MARK: Tokens that exist already

    private func lookUp(
        _ token: Secret, on session: KMSSession, deadline: Deadline
    ) throws(BackendError) -> SessionToken {
        let header = Secret(joining: [Secret("Bearer "), token])
        let data = try ownToken(header, hiding: token, on: session, deadline: deadline)
        let seconds = data?.isRenewable == true ? data?.seconds ?? 0 : 0
        return SessionToken(
            header: header, owner: data?.entityID ?? "", life: .lease(seconds), report: LoginReport(token: data))
    }

    /// The agent renews and replaces its token. libcurl does not send the empty Authorization header.
    private func lookUpAgentToken(
        _ credential: Secret, on session: KMSSession, deadline: Deadline
    ) throws(BackendError) -> SessionToken {
        let data = try ownToken(credential, hiding: nil, on: session, deadline: deadline)
        return SessionToken(
            header: credential, owner: data?.entityID ?? "", life: .lease(0), report: LoginReport("the agent's token"))
    }

    /// Returns nil for a valid token whose policy denies the lookup.
    private func ownToken(
        _ header: Secret, hiding secret: Secret?, on session: KMSSession, deadline: Deadline
    ) throws(BackendError) -> OpenBaoToken? {
        var response = try session.send(
            HTTPRequest(.get, path.ownToken("lookup"), authorization: header), deadline: deadline)
        defer { response.wipeBody() }
        let isInvalid = isSessionLost(response)
        session.noteLogin(isRefused: isInvalid)
        if isInvalid {
            // The servers give the same response for all these causes.
            let (cause, remedy) =
                way == .agent
                ? (
                    "the agent's token has expired, was revoked or is missing",
                    "Check the agent's log, that the endpoint is its listener, and that it has use_auto_auth_token."
                )
                : (
                    "the token has expired, was revoked or is wrong",
                    "Create a new token. For a server use auth = \"approle\", \"jwt\" or \"kubernetes\", which log in"
                        + " again. If the token is new, check its namespace, num_uses and bound CIDRs."
                )
            var error = refusal(of: response, doing: "login: \(cause)", hiding: secret)
            error.remedy = remedy
            throw error
        }
        guard response.status != 403 else { return nil }
        guard response.isSuccess else { throw refusal(of: response, hiding: secret) }
        return try WireJSON.decode(OpenBaoAnswer<OpenBaoToken>.self, response, doing: "login").data
    }

    private func refusal(of response: HTTPResponse, doing: String = "login", hiding secret: Secret?) -> BackendError {
        var error = BackendError(response, self, doing: doing, secrets: secret.map { [$0] } ?? [])
        switch response.status {
        case 404: error.message += "; are endpoint, namespace and auth_mount right?"
        // Whatever else is wrong with it, the credential is not accepted.
        case 400, 403: error.kind = .unauthenticated
        default: break
        }
        return error
    }
}
