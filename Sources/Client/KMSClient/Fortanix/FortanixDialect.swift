internal import FortanixAPI
internal import FoundationEssentials
internal import KMSBackend
internal import KMSModel
internal import KMSSupport
internal import KMSTransport

/// Sessions and refusals of Fortanix's API. The credential is an Authorization header.
struct FortanixDialect: Dialect {
    /// Without it, a request that needs approval is refused.
    var approvals: FortanixApprovals?

    var hasAtomicChanges: Bool { true }

    func logIn(
        _ credential: Secret, on session: KMSSession, deadline: Deadline
    ) throws(BackendError) -> SessionToken {
        var request = HTTPRequest(.post, "/sys/v1/session/auth", authorization: credential)
        request.wantedHeader = "connection"
        var response = try session.send(request, deadline: deadline)
        defer { response.wipeBody() }
        session.noteLogin(isRefused: !response.isSuccess)
        guard response.isSuccess else {
            guard response.status != 404 else {
                throw BackendError(
                    .protocolViolation, "login: 404; is the endpoint the API of a Fortanix DSM, without a path?")
            }
            var error = BackendError(response, self, doing: "login", hiding: [credential])
            // Each kmsd has its own apps. It responds with 429 after several refusals.
            if [401, 403, 429].contains(response.status), !response.isUnrecognized {
                error.refusal = NodeRefusal(.login, at: response.node)
            }
            throw error
        }
        let answer = try WireJSON.decode(AuthResponse.self, response, doing: "login")
        let isToken = !answer.accessToken.isEmpty && answer.accessToken.utf8.allSatisfy { $0 > 0x20 && $0 < 0x7F }
        guard isToken else { throw BackendError(.protocolViolation, "login: the KMS response has no usable token") }
        let report = answer.credentialValidUntil.map(LoginReport.init(replacedAPIKeyUntil:))
        return SessionToken(
            header: Secret("Bearer " + answer.accessToken), owner: answer.entityID,
            life: .idle(max(0, answer.expiresIn)), report: report,
            isDirect: response.wantedHeader == AuthResponse.directConnection)
    }

    /// The session goes on, and with it the transient keys, which a new one would not know. Another process may have kept
    /// it alive while this one was idle.
    func renew(_ token: SessionToken, on session: KMSSession, deadline: Deadline) throws(BackendError) -> Bool {
        var request = HTTPRequest(.post, "/sys/v1/session/refresh")
        request.authorization = token.authorization
        guard try session.send(request, deadline: deadline).isSuccess else { return false }
        token.noteRenewal()
        return true
    }

    func end(_ token: SessionToken, on session: KMSSession, waits: Bool, deadline: Deadline) throws(BackendError) {
        var request = HTTPRequest(.post, "/sys/v1/session/terminate")
        request.authorization = token.authorization
        // A proxy drops the request of a client that has left.
        request.needsResponse = waits || !token.isDirect
        _ = try session.send(request, deadline: deadline)
    }

    func approvedResponse(to request: HTTPRequest, after refusal: BackendError, _ call: KMSCall, on session: KMSSession)
        throws(BackendError) -> HTTPResponse
    {
        guard let approvals else { throw refusal }
        return try approvals.response(to: request, after: refusal, call, on: session)
    }

    /// Old servers said so with 403.
    func isSessionLost(_ response: HTTPResponse) -> Bool {
        response.status == 401
            || (response.status == 403 && response.body.count < 1_024
                && KnownRefusal(message: response.text(self)) == .noSession)
    }

    func message(in body: [UInt8]) -> String? {
        guard body.first(where: { $0 > 0x20 }) == UInt8(ascii: "{") else { return nil }
        return (try? JSONDecoder().decode(FortanixErrorBody.self, from: Data(body)))?.message
    }

    func kind(of response: HTTPResponse, _ message: String) -> BackendError.Kind { .init(status: response.status) }

    func cause(of response: HTTPResponse, _ message: String) -> BackendError.Cause? {
        if response.status == 410 { return .operationEnded }
        return response.status == 403 && KnownRefusal(message: message) == .approvalRequired ? .approvalRequired : nil
    }
}

struct FortanixErrorBody: Codable { var message: String? }
