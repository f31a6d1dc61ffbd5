// SPDX-License-Identifier: Apache-2.0
internal import KMSBackend
internal import KMSSupport
internal import KMSTransport

struct AccessToken: Sendable {
    var value: Secret
    /// The remaining lifetime; 0 if it is unknown.
    var seconds: Int
    /// False if no token endpoint has issued it, so that only the KMS can tell whether it is valid.
    var isIssued: Bool
}

/// One way to get access tokens.
protocol TokenSource: Sendable {
    /// Completes "the KMS accepts …".
    var origin: String { get }

    func token(deadline: Deadline) throws(BackendError) -> AccessToken

    /// Reads the source's files again.
    func reload()

    /// As `BackendSettings.tokenFile`.
    var tokenFile: String? { get }
}

extension TokenSource {
    var tokenFile: String? { nil }
}

/// The login to a KMS that takes OAuth 2.0 bearer tokens. The PIN is such a token; without one, `source` provides it.
protocol OAuthDialect: Dialect {
    var source: (any TokenSource)? { get }
    /// The path of a cheap read. Only an invalid token gets 401 for it.
    var loginCheck: String { get }
    /// The command that prints an access token.
    var tokenCommand: String { get }
    var tokenForm: CredentialForm { get }
}

extension OAuthDialect {
    var locksOut: Bool { false }

    func checkForm(of credential: Secret) throws(BackendError) {
        try CredentialForm(of: credential).require(oneOf: tokenForm, .unknown, need: "an access token: \(tokenCommand)")
    }

    func logIn(_ credential: Secret, on session: KMSSession, deadline: Deadline) throws(BackendError) -> SessionToken {
        do throws(BackendError) {
            let (token, report) = try accessToken(credential, deadline)
            let header = Secret(joining: [Secret("Bearer "), token.value])
            if !token.isIssued {
                let response = try session.send(
                    HTTPRequest(.get, loginCheck, authorization: header), deadline: deadline)
                guard [200, 400, 403, 404].contains(response.status) else {
                    throw BackendError(response, self, doing: "login with \(report.credential)", hiding: [header])
                }
            }
            session.noteLogin(isRefused: false)
            return SessionToken(header: header, owner: report.credential, life: .lease(token.seconds), report: report)
        } catch var error {
            guard error.kind == .unauthenticated else { throw error }
            session.noteLogin(isRefused: true)
            if !credential.isEmpty {
                error.remedy = "An access token expires after about an hour. Get a new one: \(tokenCommand)"
            }
            throw error
        }
    }

    private func accessToken(_ credential: Secret, _ deadline: Deadline) throws(BackendError) -> (
        AccessToken, LoginReport
    ) {
        if credential.isEmpty, let source { return (try source.token(deadline: deadline), LoginReport(source.origin)) }
        guard credential.isToken else {
            throw BackendError(.unauthenticated, "the PIN or api_key is not an access token")
        }
        let warning = (
            "an access token expires after about an hour, and the module cannot renew it",
            "Give a server its own identity instead of a PIN or api_key."
        )
        return (
            AccessToken(value: credential, seconds: 0, isIssued: false),
            LoginReport("the access token", warning: warning)
        )
    }

    func renew(_ token: SessionToken, on session: KMSSession, deadline: Deadline) -> Bool { false }

    func end(_ token: SessionToken, on session: KMSSession, waits: Bool, deadline: Deadline) {}

    func isSessionLost(_ response: HTTPResponse) -> Bool { response.status == 401 }
}

extension Secret {
    var isToken: Bool { (1...65_536).contains(count) && withBytes { $0.allSatisfy { $0 > 0x20 && $0 < 0x7F } } }
}
