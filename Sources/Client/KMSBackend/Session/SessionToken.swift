package import KMSSupport
package import KMSTransport
internal import Synchronization

/// A token of the KMS and what is known about it. Compared by identity.
package final class SessionToken: Sendable {
    /// When the KMS forgets a token.
    package enum Life: Sendable {
        /// After so many seconds in which nobody uses it; 0: not told.
        case idle(Int)
        /// After so many seconds, used or not, unless it is renewed; 0: never.
        case lease(Int)
    }

    package let authorization: Authorization
    /// Whom it stands for, by the KMS's own name.
    let owner: String
    /// It ends at its time, whoever uses it.
    let hasLease: Bool
    /// What doctor says about the login that gave this token.
    let report: LoginReport?
    /// Whether the KMS is known to be the peer of the connection, with no HTTP proxy before it.
    package let isDirect: Bool
    private let generation = Gate.generation
    private let forks = Gate.forks
    private let span: Atomic<Int>
    /// When its life began anew, on the monotonic clock, in nanoseconds.
    private let began = Atomic(Deadline.now)

    package init(header: Secret, owner: String, life: Life, report: LoginReport? = nil, isDirect: Bool = false) {
        self.isDirect = isDirect
        authorization = Authorization(header)
        self.owner = owner
        self.report = report
        switch life {
        case .idle(let count):
            span = Atomic(count)
            hasLease = false
        case .lease(let count):
            span = Atomic(count)
            hasLease = true
        }
    }

    /// Whether no other process has it: this one logged in, and no child was forked since. A parent goes on with what
    /// its children use, and they with what is their parent's.
    var isOwn: Bool { generation == Gate.generation && forks == Gate.forks }

    /// How long it lives without use or renewal; 0: not told, or for ever.
    package var seconds: Int { span.load(ordering: .relaxed) }

    var secondsLeft: Int {
        max(0, seconds &- Int(clamping: (Deadline.now &- began.load(ordering: .relaxed)) / 1_000_000_000))
    }

    /// The time until half of its life has passed; nil if it has no known end.
    var millisecondsUntilHalfLife: Int? {
        guard seconds > 0 else { return nil }
        return Deadline(milliseconds: min(seconds, 1 << 32) * 500, since: began.load(ordering: .relaxed)).remaining
    }

    func noteUse() { if !hasLease { began.store(Deadline.now, ordering: .relaxed) } }

    /// - Parameter seconds: its life from now on; nil: as long as before.
    package func noteRenewal(seconds: Int? = nil) {
        if let seconds { span.store(seconds, ordering: .relaxed) }
        began.store(Deadline.now, ordering: .relaxed)
    }

    /// A renewal is cheaper now than a request that fails. Of an idle time 80 % have passed; of a lease 60 %, because a
    /// cluster that elects a leader renews none for some seconds.
    func isExpiring(at now: UInt64) -> Bool { hasPassed(hasLease ? 600_000_000 : 800_000_000, at: now) }

    func isExpired(at now: UInt64) -> Bool { hasPassed(1_000_000_000, at: now) }

    /// - Parameter share: of a second, in nanoseconds.
    private func hasPassed(_ share: UInt64, at now: UInt64) -> Bool {
        let seconds = seconds
        let began = began.load(ordering: .relaxed)
        // Another thread may have used it after `now`.
        return seconds > 0 && now > began && (now - began) / share >= UInt64(seconds)
    }
}
