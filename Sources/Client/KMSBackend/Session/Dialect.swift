package import KMSSupport
package import KMSTransport

/// How one kind of KMS speaks of sessions and of failures. `KMSSession` knows when to say what.
package protocol Dialect: Sendable {
    /// The headers of every request, if it needs more than the usual ones.
    var headers: RequestHeaders? { get }

    /// Whether the KMS may lock a credential after many failed logins.
    var locksOut: Bool { get }

    /// Whether each change is one request that cannot take effect twice, as a creation under a unique name.
    var hasAtomicChanges: Bool { get }

    /// As `Backend.checkForm`.
    func checkForm(of credential: Secret) throws(BackendError)

    /// Begins a session.
    func logIn(
        _ credential: Secret, on session: KMSSession, deadline: Deadline
    ) throws(BackendError) -> SessionToken

    /// Lets a session go on.
    ///
    /// - Returns: false when the KMS has ended it, or is about to.
    func renew(_ token: SessionToken, on session: KMSSession, deadline: Deadline) throws(BackendError) -> Bool

    /// Ends a session. Without `waits`, it may return before the KMS has confirmed that.
    func end(_ token: SessionToken, on session: KMSSession, waits: Bool, deadline: Deadline) throws(BackendError)

    /// The response to a request that the KMS runs only after an approval.
    func approvedResponse(to request: HTTPRequest, after refusal: BackendError, _ call: KMSCall, on session: KMSSession)
        throws(BackendError) -> HTTPResponse

    /// Whether the KMS no longer knows the token, or never did.
    func isSessionLost(_ response: HTTPResponse) -> Bool

    /// The KMS's own sentence in the body of a refusal; nil: the body is the sentence.
    func message(in body: [UInt8]) -> String?

    /// - Parameter message: what `message(in:)` says, in one line.
    func kind(of response: HTTPResponse, _ message: String) -> BackendError.Kind

    /// The remedy for an error whose exact cause the response names.
    func remedy(for response: HTTPResponse) -> String?

    /// The only place besides `kind(of:_:)` that may interpret the KMS's message.
    func cause(of response: HTTPResponse, _ message: String) -> BackendError.Cause?
}

extension Dialect {
    package var headers: RequestHeaders? { nil }

    package var locksOut: Bool { true }

    package var hasAtomicChanges: Bool { false }

    package func approvedResponse(to _: HTTPRequest, after refusal: BackendError, _: KMSCall, on _: KMSSession)
        throws(BackendError) -> HTTPResponse
    { throw refusal }

    package func checkForm(of credential: Secret) throws(BackendError) {}
    package func remedy(for response: HTTPResponse) -> String? { nil }
    package func cause(of response: HTTPResponse, _ message: String) -> BackendError.Cause? { nil }
}
