internal import KMSBackend
internal import KMSSupport
internal import KMSTransport

/// Sessions and refusals of OpenBao and Vault. The logins are in `OpenBaoDialect+Login.swift`.
struct OpenBaoDialect: Dialect {
    let settings: OpenBaoSettings
    let path: OpenBaoPath
    let lastWrite: OpenBaoLastWrite
    /// nil if the auth method locks nobody out.
    let lockout: LockoutGuard?

    var headers: RequestHeaders? { lastWrite.headers }

    var way: OpenBaoSettings.Way { settings.way }

    var locksOut: Bool { way.hasUserNames }

    // MARK: Sessions

    /// A lease gets shorter when the token comes near to the end that was set for it.
    func renew(_ token: SessionToken, on session: KMSSession, deadline: Deadline) throws(BackendError) -> Bool {
        var request = HTTPRequest(.post, path.ownToken("renew"), body: Array("{}".utf8))
        request.authorization = token.authorization
        var response = try session.send(request, deadline: deadline)
        defer { response.wipeBody() }
        guard response.isSuccess else { return false }
        let lease = try WireJSON.decode(OpenBaoLogin.self, response, doing: "renew the token").auth?.leaseDuration ?? 0
        guard lease == 0 || lease >= token.seconds / 2 else { return false }
        token.noteRenewal(seconds: lease)
        return true
    }

    /// Who gave us a token goes on with it. This waits for the response, because OpenBao cancels the request of a client
    /// that has left.
    func end(_ token: SessionToken, on session: KMSSession, waits: Bool, deadline: Deadline) throws(BackendError) {
        guard way != .token, way != .agent else { return }
        var request = HTTPRequest(.post, path.ownToken("revoke"))
        request.authorization = token.authorization
        _ = try session.send(request, deadline: deadline)
    }

    // MARK: Refusals

    /// Whether the token is missing, unknown, expired or revoked. OpenBao, and Vault before 1.17, then say exactly
    /// "permission denied". With "1 error occurred" in front of that, a policy denies the request, which no login changes.
    func isSessionLost(_ response: HTTPResponse) -> Bool {
        guard response.status == 403 else { return false }
        let errors = OpenBao.errors(in: response.body)
        return errors == ["permission denied"]
            || errors.contains { $0.contains("invalid token") || $0.contains(OpenBao.malformedToken) }
    }

    func cause(of response: HTTPResponse, _ message: String) -> BackendError.Cause? {
        if message.contains("no handler") { return .unknownRoute }
        if response.status == 403, !isSessionLost(response) { return .accessRule }
        return message.contains("does not contain a private part") ? .publicKeyOnly : nil
    }

    func message(in body: [UInt8]) -> String? {
        let errors = OpenBao.errors(in: body)
        return errors.isEmpty ? nil : errors.joined(separator: "; ")
    }

    func remedy(for response: HTTPResponse) -> String? {
        let text: String = message(in: response.body) ?? ""
        if OpenBaoKeySize.isExceeded(text) { return OpenBaoKeySize.remedy(forKey: "NAME", path) }
        guard text.contains("unknown key type") else { return nil }
        return "This server lacks the key type. For ML-DSA, use a current version of OpenBao."
    }

    func kind(of response: HTTPResponse, _ message: String) -> BackendError.Kind {
        if isSessionLost(response) { return .unauthenticated }
        return response.status == 400 ? OpenBao.kind(ofRefusal: message) : .init(status: response.status)
    }
}
