// SPDX-License-Identifier: Apache-2.0
internal import CForkSupport
internal import CPKCS11
internal import KMSBackend
internal import KMSClient
internal import KMSSupport
internal import OpenSSLCrypto

/// The background task that keeps one slot of a server's worker ready, so that a signature takes one round trip.
///
/// Each round sends one request, which keeps a connection open and the token valid. Every second round also reads one
/// key. A KMS that bills requests gets only health checks.
final class ReadinessKeeper: Sendable {
    struct KeyCheck: Sendable {
        let label: String
        /// Whether the first signature would have to wait for a lookup.
        let isUrgent: Bool
        /// Returns false if the slot should have the key, but lacks it.
        let run: @Sendable () -> Bool
    }

    private struct State {
        let generation: UInt64 = Gate.generation
        var isRunning: Bool = false
        var checks: [KeyCheck] = []
        var urgentChecks: [Int] = []
    }

    /// What only the task needs.
    private struct Progress {
        var rounds: Int = 0
        var failures: Int = 0
        var nextCheck: Int = 0
        var missingKeys: Set<Int> = []
        var isReady: Bool = true
        var connects: UInt64 = 0
        var hasBurstConnections: Bool = false
    }

    /// A new worker looks up at most so many keys. All workers of a fleet may start together.
    private static var maxUrgentChecks: Int { 64 }

    private let intervalMilliseconds: Int
    private let isBilled: Bool
    private let state: Locked<State> = Locked(State())

    init(_ settings: Configuration.Slot) {
        intervalMilliseconds = settings.keepReadySeconds * 1_000
        isBilled = settings.isBilled
    }

    /// Adds keys, and starts the task unless this process has it.
    ///
    /// - Parameter waitsFirst: whether the first round is one interval away, so that a short-lived program has none.
    func start(for token: Token, adding checks: [KeyCheck], waitsFirst: Bool) {
        guard intervalMilliseconds > 0 else { return }
        let isNew: Bool = state.withLock { state in
            if state.generation != Gate.generation { state = State() }
            let first: Int = state.checks.count
            state.checks += isBilled ? [] : checks
            let urgent: [Int] = state.checks.indices[first...].filter { state.checks[$0].isUrgent }
            state.urgentChecks += urgent.prefix(Self.maxUrgentChecks)
            defer { state.isRunning = true }
            return !state.isRunning
        }
        guard isNew else { return }
        _ = BackgroundTask.begin { [self] in
            if Gate.isTask { run(token, firstPause: waitsFirst ? intervalMilliseconds : 0) }
        }
    }

    private func run(_ token: Token, firstPause: Int) {
        var progress: Progress = Progress()
        var pause: Int = firstPause
        while true {
            // The jitter keeps the workers of a fleet out of step.
            Gate.pause(milliseconds: Int.random(in: pause * 9 / 10...pause * 11 / 10))
            guard LibraryContext.canBeUsed else { return }
            pause = intervalMilliseconds
            _ = entry("keep_ready") { _ in pause = round(token, &progress) }
        }
    }

    /// Returns the milliseconds until the next round.
    private func round(_ token: Token, _ progress: inout Progress) -> Int {
        var pause: Int = intervalMilliseconds
        var problem: String?
        do throws(BackendError) {
            if let renewal = try keepLogin(token) { pause = min(pause, renewal == 0 ? 5_000 : max(renewal, 500)) }
            token.fallback?.noteReadiness(nil)
            progress.failures = 0
            checkKeys(token, &progress)
            let missing: String? = progress.missingKeys.min().map { index in state.withLock { $0.checks[index].label } }
            problem = missing.map { "it has no usable copy of the key \"\($0)\"" }
        } catch {
            token.fallback?.noteReadiness(error)
            problem = error.message
            pause = max(min(pause, 1_000 << min(progress.failures, 12)), OutageWatch.requestedPause(after: error))
            progress.failures += 1
        }
        report(problem, token, &progress)
        token.lookUpAddresses()
        returnBurstMemory(token, &progress)
        return pause
    }

    /// Returns the milliseconds until the login needs another round.
    private func keepLogin(_ token: Token) throws(BackendError) -> Int? {
        CallClock.restart()
        var deadline: Deadline = token.deadline()
        deadline.allowsRetries = false
        guard (try? token.login.canRead(deadline: deadline)) == true else {
            throw BackendError(token.login.wasRefused ? .unauthenticated : .unavailable, "the login has failed")
        }
        return try token.login.renewing(deadline) { () throws(BackendError) in
            try token.backend.keepReady(deadline: deadline)
        }
    }

    private func checkKeys(_ token: Token, _ progress: inout Progress) {
        progress.rounds += 1
        var due: [Int] = state.withLock { state in
            defer { state.urgentChecks = [] }
            return state.urgentChecks
        }
        if progress.rounds.isMultiple(of: 2), !isBilled, !recheckRefusal(token) {
            let count: Int = state.withLock { $0.checks.count }
            // A missing key is likely to arrive soon, so it gets every second turn.
            let missing: Int? = progress.rounds.isMultiple(of: 4) ? progress.missingKeys.randomElement() : nil
            if missing == nil { progress.nextCheck += 1 }
            if count > 0 { due.append(missing ?? progress.nextCheck % count) }
        }
        for index in due {
            CallClock.restart()
            let check: KeyCheck = state.withLock { $0.checks[index] }
            if check.run() { progress.missingKeys.remove(index) } else { progress.missingKeys.insert(index) }
        }
    }

    private func recheckRefusal(_ token: Token) -> Bool {
        CallClock.restart()
        let isRechecked: Bool? = token.fallback?.refusals.recheckOldest { request throws(BackendError) in
            _ = try token.backend.sign(request, deadline: token.deadline())
        }
        return isRechecked == true
    }

    private func report(_ problem: String?, _ token: Token, _ progress: inout Progress) {
        token.counters.recordReadiness(problem == nil)
        guard progress.isReady != (problem == nil) else { return }
        progress.isReady = problem == nil
        Log.warning(
            "slot \"\(token.label)\" "
                + (problem.map { "is not ready to sign: \($0); run `kmsctl doctor`" } ?? "is ready to sign again"))
    }

    /// The round's request has closed the old connections of a burst, but malloc keeps their pages.
    private func returnBurstMemory(_ token: Token, _ progress: inout Progress) {
        let connects: UInt64 = token.counters.snapshot[.connects]
        let isBurst: Bool = connects &- progress.connects > 16
        if isBurst || progress.hasBurstConnections { return_free_memory() }
        progress.hasBurstConnections = isBurst
        progress.connects = connects
    }
}
