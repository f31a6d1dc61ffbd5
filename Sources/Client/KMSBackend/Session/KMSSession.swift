package import KMSSupport
package import KMSTransport
internal import Synchronization

/// The session at the KMS: a token, shared by all threads and inherited by forked children, renewed when it is
/// about to expire or when the KMS no longer knows it.
///
/// The transport chooses the node. If that node refuses the login or lacks a key, the request goes through `nodes`.
package final class KMSSession: Sendable {
    /// A login that one thread makes and others wait for. In a child of the process it belongs to it never ends.
    private struct Renewal {
        var number: UInt64
        var generation: UInt64
        let began: UInt64 = Deadline.now
    }

    private struct State {
        var credential: Secret?
        var token: SessionToken?
        var renewal: Renewal?
        var renewals: UInt64 = 0
        var lastFailure: (number: UInt64, error: BackendError)?
        var backoff = LoginBackoff()
        /// When a token that is still good is to be renewed again, after that has failed.
        var renewalDue: UInt64 = 0
    }

    private enum Step {
        case use(SessionToken)
        case wait(number: UInt64)
        case renew(credential: Secret, number: UInt64, old: SessionToken?)
        case fail(BackendError)
    }

    package let dialect: any Dialect
    package let transport: any HTTPTransport
    /// With several endpoints, a session for each of them, with its own token and its own pause after refused logins.
    let nodes: [KMSSession]
    /// The node of a session in `nodes`.
    private let node: Int?
    /// Whether the log has said that the nodes differ.
    let hasWarned = Atomic(false)
    private let state = Locked(State())
    private let renewalLog: RenewalLog = RenewalLog()
    /// The last request found no KMS.
    private let isAway = Atomic(false)

    package init(_ dialect: any Dialect, transport: any HTTPTransport, node: Int? = nil) {
        self.dialect = dialect
        self.transport = transport
        self.node = node
        let count = node == nil && transport.nodeCount > 1 ? transport.nodeCount : 0
        nodes = (0..<count).map { KMSSession(dialect, transport: transport, node: $0) }
    }

    package var owner: String? { state.withLock { $0.token?.owner } }

    package var loginReport: LoginReport? { state.withLock { $0.token?.report } }

    /// Logs in and keeps `credential` for renewals; without success the session stays what it was.
    package func authenticate(_ credential: Secret, deadline: Deadline) throws(BackendError) {
        try dialect.checkForm(of: credential)
        let token = try logInAtAnyNode(credential, deadline: deadline)
        endNodeSessions(deadline: deadline)
        let former = state.withLock { state in
            let former = state.token
            state.token = token
            state.credential = credential
            state.lastFailure = nil
            state.backoff = LoginBackoff()
            state.renewalDue = 0
            return former
        }
        if let former, former.isOwn { terminate(former, deadline: deadline) }
    }

    /// Ends the session at the KMS, if no other process uses it, and forgets credential and token.
    package func signOut(deadline: Deadline) {
        end(waits: true, deadline: deadline)
        state.withLock { state in
            state.token = nil
            state.credential = nil
            state.backoff = LoginBackoff()
        }
    }

    /// Ends the session at the KMS, if no other process uses it. The next request logs in again.
    package func end(waits: Bool = false, deadline: Deadline) {
        endNodeSessions(deadline: deadline)
        guard !isAway.load(ordering: .relaxed), !deadline.isOver else { return }
        let token = state.withLock { state -> SessionToken? in
            guard let token = state.token, token.isOwn else { return nil }
            state.token = nil
            return token
        }
        if let token { terminate(token, waits: waits, deadline: deadline) }
    }

    /// Sends `request` with the token, and to other nodes if the first one refuses the login or lacks the key.
    ///
    /// - Parameters:
    ///   - request: gets the token's header.
    ///   - secrets: what is in the request and must not be quoted, should a refusal repeat it.
    ///   - lacksKey: whether a successful response means that the node lacks the key, as an empty search result does.
    package func route(
        _ request: inout HTTPRequest, doing: String, secrets: [Secret] = [], deadline: Deadline,
        lacksKey: (HTTPResponse) -> Bool = { _ in false }
    ) throws(BackendError) -> HTTPResponse {
        guard !nodes.isEmpty else { return try exchange(&request, doing: doing, secrets: secrets, deadline: deadline) }
        return try askNodes(isRepeatable: request.isRepeatable, deadline: deadline) { session in
            do throws(BackendError) {
                let response = try session.exchange(&request, doing: doing, secrets: secrets, deadline: deadline)
                return .response(response, lacksKey: lacksKey(response))
            } catch {
                return .failure(error)
            }
        }
    }

    /// Sends `request` with the token. A token that the KMS does not know is renewed, once.
    private func exchange(
        _ request: inout HTTPRequest, doing: String, secrets: [Secret], deadline: Deadline
    ) throws(BackendError) -> HTTPResponse {
        let token = try currentToken(deadline: deadline)
        request.authorization = token.authorization
        var response = try send(request, deadline: deadline)
        var used = token
        if dialect.isSessionLost(response) {
            Log.info("the KMS no longer recognizes the session; logging in again")
            forget(token)
            used = try currentToken(deadline: deadline)
            request.authorization = used.authorization
            response = try send(request, deadline: deadline)
        }
        guard response.isSuccess else {
            var error = BackendError(
                response, dialect, doing: doing, hiding: [used.authorization.value], secrets: secrets)
            if dialect.isSessionLost(response) {
                error.refusal = NodeRefusal(.session, at: response.node)
            } else if error.kind == .notFound, request.isRepeatable {
                error.refusal = NodeRefusal(.key, at: response.node)
            }
            throw error
        }
        used.noteUse()
        return response
    }

    /// Sends `request` without the session's token.
    package func send(_ request: HTTPRequest, deadline: Deadline) throws(BackendError) -> HTTPResponse {
        var request = request
        if let node { request.node = node }
        if request.headers == nil { request.headers = dialect.headers }
        request.verifiesRefusal = request.expectsJSON
        let response: HTTPResponse
        do throws(TransportError) {
            response = try transport.perform(request, deadline: deadline)
        } catch {
            // A request that failed here says nothing of the KMS.
            if error.kind != .refused, error.kind != .noMemory { note(isAway: true) }
            var failure = BackendError(error)
            if dialect.hasAtomicChanges, error.isStaleConnection { failure.delivery = .connectionClosed }
            if dialect.hasAtomicChanges, error.wasNeverSent { failure.delivery = .notSent }
            throw failure
        }
        note(isAway: false)
        // These two mean the same from any server.
        let isOutage: Bool = response.status == 408 || response.status == 429
        guard !response.isUnrecognized || isOutage else { throw BackendError(unrecognized: response) }
        return response
    }

    /// Renews the token well before a request would have to. Otherwise it sends `check`.
    ///
    /// - Returns: the milliseconds until the next renewal is due; nil if the token needs none.
    package func keepAlive(deadline: Deadline, check: () throws(BackendError) -> Void) throws(BackendError) -> Int? {
        let isDue: Bool = state.withLock { $0.token?.millisecondsUntilHalfLife == 0 || $0.token == nil }
        if isDue { _ = try currentToken(deadline: deadline, isEarly: true) } else { try check() }
        return state.withLock { $0.token?.millisecondsUntilHalfLife }
    }

    package func noteLogin(isRefused: Bool) {
        transport.counters.count(.logins)
        if isRefused { transport.counters.count(.refusedLogins) }
    }

    private func note(isAway now: Bool) {
        // All threads read it, and it seldom changes.
        if isAway.load(ordering: .relaxed) != now { isAway.store(now, ordering: .relaxed) }
    }

    private func forget(_ token: SessionToken) {
        state.withLock { if $0.token === token { $0.token = nil } }
    }

    /// No answer is no error: the session ends by itself, some time later.
    private func terminate(_ token: SessionToken, waits: Bool = true, deadline: Deadline) {
        do throws(BackendError) {
            try dialect.end(
                token, on: self, waits: waits,
                deadline: deadline.limited(toMilliseconds: KMSSession.farewellMilliseconds))
        } catch {
            Log.info("the KMS session was not terminated and will expire by itself: \(error.message)")
        }
    }

    /// The most that the end of a session may take: the host wants to go on, or to exit.
    private static var farewellMilliseconds: Int { 1_000 }

    // MARK: The sessions of the nodes

    /// Gives the credential to each node's session, and the token to those without one: the nodes of a cluster accept
    /// it, and need no login.
    func shareLogin() {
        let (credential, token) = state.withLock { ($0.credential, $0.token) }
        for session in nodes {
            session.state.withLock { state in
                if state.credential !== credential {
                    state.credential = credential
                    state.token = nil
                    state.backoff = LoginBackoff()
                }
                if state.token == nil { state.token = token }
            }
        }
    }

    /// Continues at `node`, with the token that it has accepted. A pause after refused logins stays in force, because it
    /// protects the node that refused them.
    func move(to node: Int) {
        let (credential, token) = nodes[node].state.withLock { ($0.credential, $0.token) }
        transport.move(to: node)
        guard let token else { return }
        state.withLock { if $0.credential === credential { $0.token = token } }
    }

    /// Leaves this session's own token alive, which the nodes' sessions may share.
    private func endNodeSessions(deadline: Deadline) {
        for session in nodes {
            if let token = state.withLock({ $0.token }) { session.forget(token) }
            session.signOut(deadline: deadline)
        }
    }

    // MARK: Renewal

    private func currentToken(deadline: Deadline, isEarly: Bool = false) throws(BackendError) -> SessionToken {
        var awaited: UInt64?
        while true {
            switch state.withLock({ KMSSession.nextStep(&$0, awaited: awaited, deadline, isEarly: isEarly) }) {
            case .use(let token): return token
            case .fail(let error): throw error
            case .renew(let credential, let number, let old):
                return try renew(old, credential, number, deadline)
            case .wait(let number):
                awaited = number
                guard !deadline.isOver else {
                    throw BackendError(.timedOut, "another thread's login to the KMS took too long")
                }
                // Not a condition variable: its lock could be taken in the middle of a fork. A login takes milliseconds.
                Gate.pause(milliseconds: 2)
            }
        }
    }

    private static func nextStep(_ state: inout State, awaited: UInt64?, _ deadline: Deadline, isEarly: Bool) -> Step {
        let now = Deadline.now
        let renewal = state.renewal.flatMap { $0.generation == Gate.generation ? $0 : nil }
        if let token = state.token {
            // While one thread renews a token that is still good, the others go on with it.
            let isDue = renewal == nil && now >= state.renewalDue && (isEarly || token.isExpiring(at: now))
            guard isDue || token.isExpired(at: now) else { return .use(token) }
        }
        // A hedge does not wait for the login that has held up the first attempt.
        if let renewal, awaited != nil || !deadline.suspects(requestSince: renewal.began, now: now) {
            return .wait(number: renewal.number)
        }
        if let awaited, let failure = state.lastFailure, failure.number == awaited {
            // That login's caller may have had less time.
            let mayRetry = deadline.awaitsRecovery && failure.error.lacksVerdict && failure.error.kind != .throttled
            if !mayRetry { return .fail(failure.error) }
        }
        guard let credential = state.credential else {
            return .fail(BackendError(.unauthenticated, "not logged in to the KMS"))
        }
        guard now >= state.backoff.until else {
            var error = state.lastFailure?.error ?? BackendError(.unauthenticated, "login")
            let pause = Int(clamping: (state.backoff.until - now) / 1_000_000_000 + 1)
            let seconds = max(pause, error.retryAfterSeconds ?? 0)
            error.kind = .unauthenticated
            error.message =
                "the KMS rejected a credential that it had accepted before; no retry for \(seconds) s: "
                + error.message
            return .fail(error)
        }
        state.renewals += 1
        state.renewal = Renewal(number: state.renewals, generation: Gate.generation)
        return .renew(credential: credential, number: state.renewals, old: state.token)
    }

    private func renew(
        _ old: SessionToken?, _ credential: Secret, _ number: UInt64, _ deadline: Deadline
    ) throws(BackendError) -> SessionToken {
        // Who has a token that is still good need not wait for another one until the very end.
        let isUrgent = old?.isExpired(at: Deadline.now) ?? true
        let deadline = isUrgent ? deadline : deadline.limited(toMilliseconds: KMSSession.renewalMilliseconds)
        do throws(BackendError) {
            if let old, try dialect.renew(old, on: self, deadline: deadline) {
                state.withLock { KMSSession.end(number, &$0) }
                renewalLog.succeeded()
                return old
            }
            let token = try dialect.logIn(credential, on: self, deadline: deadline)
            let isCurrent = state.withLock { state -> Bool in
                KMSSession.end(number, &state)
                guard state.credential === credential else { return false }
                state.token = token
                state.backoff = LoginBackoff()
                state.renewalDue = 0
                return true
            }
            guard isCurrent else {
                terminate(token, deadline: deadline)
                throw BackendError(.unauthenticated, "logged out while the session was being renewed")
            }
            renewalLog.succeeded()
            return token
        } catch {
            let stillGood = state.withLock { noteFailure(error, of: number, credential, &$0) }
            guard let stillGood else { throw error }
            if stillGood.hasLease {
                renewalLog.failed(error, secondsLeft: stillGood.secondsLeft)
            } else {
                Log.info("\(error.message); keeping the current token")
            }
            return stillGood
        }
    }

    private static var renewalMilliseconds: Int { 2_000 }

    /// - Returns: the token that was to be renewed, if the KMS may still know it. One with a lease outlives the credential.
    private func noteFailure(
        _ error: BackendError, of number: UInt64, _ credential: Secret, _ state: inout State
    ) -> SessionToken? {
        KMSSession.end(number, &state)
        state.lastFailure = (number, error)
        let now = Deadline.now
        let stillGood = state.token.flatMap { $0.isExpired(at: now) ? nil : $0 }
        guard error.kind == .unauthenticated else {
            state.renewalDue = now &+ 5_000_000_000
            return stillGood
        }
        guard state.credential === credential else { return nil }
        state.backoff.recordRefusal(locksOut: dialect.locksOut)
        state.renewalDue = state.backoff.until
        return stillGood.flatMap { $0.hasLease ? $0 : nil }
    }

    private static func end(_ number: UInt64, _ state: inout State) {
        if state.renewal?.number == number { state.renewal = nil }
    }
}
