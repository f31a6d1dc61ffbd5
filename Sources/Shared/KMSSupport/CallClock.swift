public import CForkSupport
public import CTaskScheduler

/// When the C_ function began that the thread is in: whatever a call needs of the KMS shares one deadline.
public enum CallClock {
    /// Runs the body of a C_ function. A host's OpenSSL may call another one from inside a request; that has a time of
    /// its own. A task has one time for all that it calls, from when it was handed over.
    @inlinable public static func run<Result, Failure: Error>(_ body: () throws(Failure) -> Result) throws(Failure)
        -> Result
    {
        let task = task_began()
        let outer = call_clock_exchange(task == 0 ? Deadline.now : task)
        defer { _ = call_clock_exchange(outer) }
        return try body()
    }

    /// Whether the thread is inside a C_ function, unlike kmsctl's.
    package static var isInCall: Bool { call_clock_began() != 0 }

    /// The KMS has done a part of a long call, which has as much time for the next one.
    package static func restart() { if isInCall { _ = call_clock_exchange(Deadline.now) } }

    /// Runs a part of a call as if it had begun so many milliseconds ago.
    package static func run<Result>(spent milliseconds: Int, _ body: () -> Result) -> Result {
        let now: UInt64 = Deadline.now
        let outer: UInt64 = call_clock_exchange(now - min(now - 1, UInt64(clamping: milliseconds) &* 1_000_000))
        defer { _ = call_clock_exchange(outer) }
        return body()
    }

    /// On the clock of `Deadline.now`; now, outside of any call.
    package static var began: UInt64 {
        let began = call_clock_began()
        return began == 0 ? Deadline.now : began
    }
}
