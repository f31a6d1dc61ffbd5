// SPDX-License-Identifier: Apache-2.0
internal import CPKCS11
internal import CTaskScheduler
internal import KMSClient
internal import KMSSupport

/// The queue in which the signatures of a slot wait for `max_signatures_per_second`.
///
/// Tasks also wait here for `max_concurrent_requests_per_slot`, because here they can be cancelled, start in the order
/// of their niceness, and do not delay other slots.
final class SignatureLimit: Sendable {
    private struct Waiter {
        /// The address that `task_self` returns.
        let task: UInt
        let niceness: UInt32
    }

    private struct State {
        let generation = Gate.generation
        /// When the next signature is due, on the clock of `Deadline.now`.
        var due: UInt64 = 0
        var tasksInProgress = 0
        var waiters: [Waiter] = []
        var nextLogLine = Deadline(milliseconds: 0)

        func wakeFirstWaiter() { task_wake(UnsafeMutableRawPointer(bitPattern: waiters.first?.task ?? 0)) }
    }

    /// A signature may start this many nanoseconds before it is due, which compensates for late timers.
    private static var tolerance: UInt64 { 20_000_000 }
    private static var maxWaitMilliseconds: Int { 3_000 }
    private static var maxWaiters: Int { 2_048 }

    /// The nanoseconds between two signatures. They include the tolerance, so that no second exceeds the limit.
    private let interval: UInt64
    private let maxTasksInProgress: Int
    private let refusalMessage: String
    private let state = Locked(State())

    /// Returns nil if the slot has no limit.
    init?(_ settings: Configuration.Slot) {
        let rate = settings.maxSignaturesPerSecond
        let concurrency = settings.maximumConcurrentRequests
        let limits = [("max_signatures_per_second", rate), ("max_concurrent_requests_per_slot", concurrency)]
            .filter { $0.1 > 0 }.map { "\($0) = \($1)" }
        guard !limits.isEmpty else { return nil }
        interval = rate > 0 ? (1_000_000_000 + Self.tolerance) / UInt64(rate) + 1 : 0
        maxTasksInProgress = concurrency > 0 ? concurrency : .max
        refusalMessage =
            "slot \"\(settings.label)\" refuses signatures, because too many are waiting for its limit"
            + " (\(limits.joined(separator: ", "))); raise the limit unless this is a flood"
    }

    /// Waits until the limits allow a signature, and runs `sign`. Half of the time is kept for the request.
    func run<Result>(before deadline: Deadline, _ sign: () throws(CKError) -> Result) throws(CKError) -> Result {
        let patience = min(deadline.remaining / 2, interval > 0 ? Self.maxWaitMilliseconds : .max)
        guard Gate.isTask else {
            try waitAsThread(milliseconds: patience)
            return try sign()
        }
        try waitAsTask(milliseconds: patience)
        defer {
            withState {
                $0.tasksInProgress -= 1
                $0.wakeFirstWaiter()
            }
        }
        return try sign()
    }

    private func waitAsThread(milliseconds patience: Int) throws(CKError) {
        let delay = withState { reserve(&$0, within: patience) }
        guard delay <= patience else { throw refusal(CKR_DEVICE_ERROR) }
        guard delay > 0 else { return }
        let start = Deadline(milliseconds: delay)
        while !start.isOver { Gate.pause(milliseconds: start.remaining) }
    }

    private func waitAsTask(milliseconds patience: Int) throws(CKError) {
        let own = Waiter(task: UInt(bitPattern: task_self()), niceness: task_niceness())
        let isQueued = withState { state in
            let position = state.waiters.lastIndex { $0.niceness <= own.niceness }.map { $0 + 1 } ?? 0
            guard position < Self.maxWaiters, UInt64(position) * interval / 1_000_000 <= patience else { return false }
            state.waiters.insert(own, at: position)
            return true
        }
        guard isQueued else { throw refusal(CKR_KMS_TOO_MANY_TASKS) }
        defer {
            withState { state in
                state.waiters.removeAll { $0.task == own.task }
                state.wakeFirstWaiter()
            }
        }
        let end = Deadline(milliseconds: patience)
        while !task_is_cancelled() {
            let delay: Int = withState { state in
                guard state.waiters.first?.task == own.task, state.tasksInProgress < maxTasksInProgress else {
                    return .max
                }
                let delay = reserve(&state, within: 0)
                if delay == 0 { state.tasksInProgress += 1 }
                return delay
            }
            if delay == 0 { return }
            guard !end.isOver else { throw refusal(CKR_KMS_TOO_MANY_TASKS) }
            let timeout = Int32(clamping: min(delay, end.remaining))
            Gate.outside { task_park(timeout) }
        }
        throw CKError(CKR_FUNCTION_CANCELED)
    }

    /// Returns the milliseconds until a signature may start, and reserves that time if it is within `patience`.
    private func reserve(_ state: inout State, within patience: Int) -> Int {
        let now = Deadline.now
        let delay = Deadline(milliseconds: 0, since: state.due).remaining(at: now + Self.tolerance)
        if delay <= patience { state.due = max(state.due, now) + interval }
        return delay
    }

    /// Logs at most one line per second.
    private func refusal(_ rv: CK_RV) -> CKError {
        let logs = withState { state in
            guard state.nextLogLine.isOver else { return false }
            state.nextLogLine = Deadline(milliseconds: 1_000)
            return true
        }
        if logs { Log.error(refusalMessage) }
        return CKError(rv).logged
    }

    /// A forked child starts with an empty queue.
    private func withState<Result: Sendable>(_ body: (inout State) -> Result) -> Result {
        state.withLock { state in
            if state.generation != Gate.generation { state = State() }
            return body(&state)
        }
    }
}
