package import KMSStore
internal import KMSSupport

/// Slows down guessing of passwords and API keys: after some failures in a row from one address for one user or app, each
/// further attempt must wait twice as long as the one before, up to a minute (`LoginRules` has the numbers).
///
/// By address and user together, so that nobody can lock the administrator out from elsewhere.
///
/// No more attempts run concurrently than may still fail. Further ones queue, so a burst of correct logins succeeds and
/// a burst of guesses stops at the limit.
package final class LoginThrottle: Sendable {
    package enum Outcome: Sendable {
        case success, failure
        /// The credential was not compared, for example because the database failed.
        case undecided
    }

    private struct Record: Sendable {
        var failures: Int
        var last: ContinuousClock.Instant
    }

    private enum Decision: Sendable {
        case run
        case refuse(KMSError)
    }

    private typealias Waiter = CheckedContinuation<Decision, Never>

    private struct State: Sendable {
        var records: [String: Record] = [:]
        /// The attempts in progress. `limits.requests` bounds this table and the queues.
        var running: [String: Int] = [:]
        var queues: [String: [Waiter]] = [:]
    }

    package let accepted = Counter()
    package let refused = Counter()
    package let throttled = Counter()

    private let rules: LoginRules
    private let state = Locked(State())
    private let now: @Sendable () -> ContinuousClock.Instant

    package init(
        rules: LoginRules = LoginRules(),
        now: @escaping @Sendable () -> ContinuousClock.Instant = { ContinuousClock.now }
    ) {
        self.rules = rules
        self.now = now
    }

    /// The number of attempts that wait for others to finish.
    package var queued: Int { state.withLock { $0.queues.values.reduce(0) { $0 + $1.count } } }

    /// Returns when the attempt may run. The caller must then call `finish`.
    ///
    /// - Throws: 429 while the wait after a failure lasts.
    package func begin(_ claimed: String, from address: String?) async throws(KMSError) {
        let key = key(claimed, address)
        let decision = await withCheckedContinuation { (waiter: Waiter) in
            let decision: Decision? = state.withLock { state in
                if let decision = decide(key, &state) { return decision }
                state.queues[key, default: []].append(waiter)
                return nil
            }
            if let decision { waiter.resume(returning: decision) }
        }
        guard case .refuse(let error) = decision else { return }
        throttled.add()
        throw error
    }

    /// Counts the outcome of an attempt, and starts or refuses the queued ones.
    package func finish(_ claimed: String, from address: String?, _ outcome: Outcome) {
        let key = key(claimed, address)
        let decided: [(Waiter, Decision)] = state.withLock { state in
            count(outcome, key, in: &state.records)
            let running = state.running[key, default: 0] - 1
            state.running[key] = running > 0 ? running : nil
            guard var queue = state.queues.removeValue(forKey: key) else { return [] }
            var decided: [(Waiter, Decision)] = []
            for waiter in queue {
                guard let decision = decide(key, &state) else { break }
                decided.append((waiter, decision))
            }
            queue.removeFirst(decided.count)
            if !queue.isEmpty { state.queues[key] = queue }
            return decided
        }
        for (waiter, decision) in decided { waiter.resume(returning: decision) }
    }

    /// - Returns: nil if the decision depends on attempts that are still running.
    private func decide(_ key: String, _ state: inout State) -> Decision? {
        let record = state.records[key]
        if let record, let error = refusal(after: record) { return .refuse(error) }
        let allowed = max(1, rules.failures - (record?.failures ?? 0))
        guard state.running[key, default: 0] < allowed else { return nil }
        state.running[key, default: 0] += 1
        return .run
    }

    private func refusal(after record: Record) -> KMSError? {
        guard record.failures >= rules.failures else { return nil }
        let wait = min(rules.longestWait, 1 << min(record.failures - rules.failures, 12))
        let waited = now() - record.last
        guard waited < .seconds(wait) else { return nil }
        var error = KMSError(.tooManyRequests, "Too many failed logins; wait \(wait) s before the next attempt")
        error.retryAfter = max(1, wait - Int(waited.components.seconds))
        return error
    }

    private func count(_ outcome: Outcome, _ key: String, in records: inout [String: Record]) {
        switch outcome {
        case .success:
            accepted.add()
            if !records.isEmpty { records[key] = nil }
        case .failure:
            refused.add()
            if records.count >= rules.entries, records[key] == nil { makeRoom(in: &records) }
            records[key] = Record(failures: (records[key]?.failures ?? 0) + 1, last: now())
        case .undecided:
            break
        }
    }

    /// Addresses and names are the attacker's to choose, so the table must not grow for ever, and nobody should be able to
    /// empty it either: a quarter goes, first of those who failed least.
    private func makeRoom(in records: inout [String: Record]) {
        let least = records.sorted { ($0.value.failures, $0.value.last) < ($1.value.failures, $1.value.last) }
        for (key, _) in least.prefix(max(1, rules.entries / 4)) { records[key] = nil }
    }

    private func key(_ claimed: String, _ address: String?) -> String {
        // No real name is longer, and what is shares its wait with others that begin so.
        let name = claimed.utf8.count > 256 ? String(decoding: claimed.utf8.prefix(256), as: UTF8.self) : claimed
        return (address ?? "") + " " + name
    }
}
