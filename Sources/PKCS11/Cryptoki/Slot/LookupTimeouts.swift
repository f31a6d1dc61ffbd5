// SPDX-License-Identifier: Apache-2.0
internal import CTaskScheduler
internal import KMSClient
internal import KMSSupport

/// How long a login or a search may take. A caller that can do without the result waits only for the failover timeout.
final class LookupTimeouts: Sendable {
    let deadlineMilliseconds: Int
    private let failoverMilliseconds: Int
    private let nodeCount: Int
    private let hasFallback: Bool
    /// The fork generation in which a server is loading a key that needs no check.
    private let loadingGeneration: Locked<UInt64?> = Locked(nil)

    init(_ settings: Configuration.Slot, hasFallback: Bool) {
        deadlineMilliseconds = settings.deadlineMilliseconds
        failoverMilliseconds = settings.failoverMilliseconds
        nodeCount = max(1, settings.endpoints.count)
        self.hasFallback = hasFallback
    }

    func setLoading(_ isLoading: Bool) { loadingGeneration.withLock { $0 = isLoading ? Gate.generation : nil } }

    func deadline() -> Deadline {
        // A task is a signature, which the fallback can make.
        if Gate.isTask, hasFallback {
            var deadline = Deadline(milliseconds: failoverMilliseconds, since: CallClock.began)
            deadline.allowsRetries = false
            return deadline
        }
        if loadingGeneration.withLock({ $0 }) == Gate.generation { return failoverDeadline() }
        return wholeDeadline()
    }

    func wholeDeadline() -> Deadline {
        var deadline = Deadline(milliseconds: deadlineMilliseconds, since: CallClock.began)
        deadline.outlastsOutages = !hasFallback && task_is_foreground()
        return deadline
    }

    /// One failover timeout for each endpoint.
    func failoverDeadline() -> Deadline {
        Deadline(milliseconds: min(deadlineMilliseconds, failoverMilliseconds * nodeCount), since: CallClock.began)
    }
}
