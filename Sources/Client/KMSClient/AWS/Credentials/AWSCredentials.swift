internal import KMSBackend
internal import KMSModel
internal import KMSSupport

/// The credentials that requests are signed with. Those of a role are replaced before they end.
final class AWSCredentials: Sendable {
    struct Current: Sendable {
        var key: AWSAccessKey
        /// For messages.
        var origin: String
        /// Where the next ones come from; nil: there are no next ones.
        var role: (any AWSTemporaryCredentials)?
    }

    private struct State {
        var current: Current?
        /// When the next renewal may begin, in seconds since 1970.
        var renewal: Int64 = .max
    }

    private enum Step {
        case use(Current)
        case renew(Current, any AWSTemporaryCredentials, isUrgent: Bool)
    }

    private let source: AWSCredentialSource?
    private let state = Locked(State())
    private let renewalLog: RenewalLog = RenewalLog()
    private let flights = SingleFlight<String, BackendError>()

    init(_ source: AWSCredentialSource?) { self.source = source }

    /// - Parameter text: as `AWSAccessKey` takes it; empty: what was found when the configuration was read.
    func find(_ text: Secret, deadline: Deadline) throws(BackendError) -> Current {
        guard text.isEmpty else { return Current(key: try AWSAccessKey(text), origin: "the PIN or api_key") }
        switch source {
        case .fixed(let key, let origin)?: return Current(key: key, origin: origin)
        case .temporary(let role)?:
            return Current(key: try role.fetch(deadline: deadline), origin: role.origin, role: role)
        case nil:
            throw BackendError(
                .unauthenticated,
                "there are no AWS credentials; set AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY, a profile, or api_key")
        }
    }

    func reloadFiles() { if case .temporary(let role)? = source { role.tokenFile?.reload() } }

    /// The credentials of the last login or renewal.
    var latest: Current? { state.withLock { $0.current } }

    /// - Parameter new: nil: nobody is logged in any more.
    func set(_ new: Current?) {
        state.withLock { state in
            state.current = new
            state.renewal = AWSCredentials.renewal(of: new?.key)
        }
    }

    /// The credentials for a request that begins now.
    ///
    /// - Parameter leadSeconds: how much earlier than a request the caller renews them.
    func current(deadline: Deadline, leadSeconds: Int64 = 0) throws(BackendError) -> Current {
        guard let step = state.withLock({ AWSCredentials.nextStep(&$0, leadSeconds: leadSeconds) }) else {
            throw BackendError(.unauthenticated, "not logged in to the KMS")
        }
        switch step {
        case .use(let current): return current
        case .renew(let current, let role, let isUrgent):
            do throws(BackendError) {
                return try renew(current, role, deadline: deadline)
            } catch {
                guard !isUrgent else { throw error }
                renewalLog.failed(error, secondsLeft: Int((current.key.end ?? 0) - Timestamp.now.seconds))
                return current
            }
        }
    }

    /// New credentials in the place of those that AWS no longer takes.
    ///
    /// - Returns: nil when there are none to be had.
    func replacement(of refused: Current, deadline: Deadline) throws(BackendError) -> Current? {
        guard let role = refused.role else { return nil }
        let current = state.withLock { $0.current }
        if let current, current.key !== refused.key { return current }
        return try renew(refused, role, deadline: deadline)
    }

    private static func nextStep(_ state: inout State, leadSeconds: Int64) -> Step? {
        guard let current = state.current else { return nil }
        guard let role = current.role, let end = current.key.end else { return .use(current) }
        let now = Timestamp.now.seconds
        if now >= end { return .renew(current, role, isUrgent: true) }
        guard now + leadSeconds >= state.renewal else { return .use(current) }
        // One thread asks, and the others go on with what there is. Should it fail, or its process end, another one asks.
        state.renewal = now + 10
        return .renew(current, role, isUrgent: false)
    }

    /// One thread asks for all.
    private func renew(
        _ old: Current, _ role: any AWSTemporaryCredentials, deadline: Deadline
    ) throws(BackendError) -> Current {
        let (outcome, _) = flights.run(old.key.id, deadline: deadline) { () throws(BackendError) in
            let key = try role.fetch(deadline: deadline)
            state.withLock { state in
                // Somebody may have logged out, or in as another, meanwhile.
                guard state.current?.role === role else { return }
                state.current?.key = key
                state.renewal = AWSCredentials.renewal(of: key)
            }
        }
        switch outcome {
        case .done: renewalLog.succeeded()
        case .failed(let error): throw error
        case .waitedInVain: throw BackendError(.timedOut, "another thread's renewal of AWS credentials took too long")
        }
        guard let current = state.withLock({ $0.current }) else {
            throw BackendError(.unauthenticated, "logged out while the credentials were being renewed")
        }
        return current
    }

    /// Five minutes before the end, when AWS has new ones ready; of a short life its last quarter.
    private static func renewal(of key: AWSAccessKey?) -> Int64 {
        guard let end = key?.end else { return .max }
        return end - min(300, max(0, end - Timestamp.now.seconds) / 4)
    }
}
