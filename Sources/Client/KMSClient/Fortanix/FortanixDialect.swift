internal import FortanixAPI
internal import FoundationEssentials
internal import KMSBackend
internal import KMSModel
internal import KMSSupport
internal import KMSTransport

/// Sessions and refusals of Fortanix's API. The credential is an Authorization header.
struct FortanixDialect: Dialect {
    func logIn(
        _ credential: Secret, on session: KMSSession, deadline: Deadline
    ) throws(BackendError) -> SessionToken {
        var response = try session.send(
            HTTPRequest(.post, "/sys/v1/session/auth", authorization: credential), deadline: deadline)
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
            life: .idle(max(0, answer.expiresIn)), report: report)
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
        request.needsResponse = waits
        _ = try session.send(request, deadline: deadline)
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
}

struct FortanixErrorBody: Codable { var message: String? }
