internal import CTaskScheduler
public import Glibc

/// A point on the monotonic clock by which a call must have answered, whatever it waits for.
public struct Deadline: Sendable {
    private var nanoseconds: UInt64
    /// False if the caller has another way to its result, so a failed request is not worth a pause and a retry.
    package var allowsRetries: Bool = true
    /// True if the caller blocks nobody and has no other way, so that it waits for a KMS that is unavailable.
    package var outlastsOutages: Bool = false
    /// True if the calling task hedges the request when it is late. The deadline then ends when the task is interrupted.
    package var isHedged: Bool = false
    /// For a hedge, the milliseconds for which the attempt before it has waited. Otherwise it is 0.
    package var hedgeDelay: Int32 = 0

    /// - Parameter milliseconds: from now; negative counts as 0.
    package init(milliseconds: Int) {
        self.init(milliseconds: milliseconds, since: Deadline.now)
    }

    /// - Parameters:
    ///   - milliseconds: from `began`; negative counts as 0.
    ///   - began: on the clock of `Deadline.now`.
    package init(milliseconds: Int, since began: UInt64) {
        let (delta, overflow) = UInt64(max(0, milliseconds)).multipliedReportingOverflow(by: 1_000_000)
        nanoseconds = overflow ? .max : began.addingReportingOverflow(delta).partialValue
    }

    private func moved(to nanoseconds: UInt64) -> Deadline {
        var copy = self
        copy.nanoseconds = nanoseconds
        return copy
    }

    /// This deadline, or the one in so many milliseconds if that is earlier.
    package func limited(toMilliseconds milliseconds: Int, since now: UInt64 = Deadline.now) -> Deadline {
        moved(to: min(nanoseconds, Deadline(milliseconds: milliseconds, since: now).nanoseconds))
    }

    /// This deadline, later by the time that has passed since `began`.
    package func postponed(since began: UInt64) -> Deadline {
        let waited = Deadline.now.subtractingReportingOverflow(began)
        let (later, overflow) = nanoseconds.addingReportingOverflow(waited.overflow ? 0 : waited.partialValue)
        return moved(to: overflow ? .max : later)
    }

    /// Milliseconds left, rounded up; 0 when the time is over.
    package var remaining: Int { remaining(at: Deadline.now) }

    /// As `remaining`, for who knows what time it is.
    package func remaining(at now: UInt64) -> Int {
        guard nanoseconds > now, !isAbandoned else { return 0 }
        return Int(clamping: (nanoseconds - now) / 1_000_000 + 1)
    }

    package var isOver: Bool { remaining == 0 }

    /// Whether the caller still wants to wait for the end of an outage.
    package var awaitsRecovery: Bool { outlastsOutages && !isOver && !task_is_cancelled() }

    /// Whether another attempt has made this one needless.
    package var isAbandoned: Bool { isHedged && task_is_interrupted() }

    /// Whether this is a hedge, and a request that began at `began` may be the one that is late.
    package func suspects(requestSince began: UInt64, now: UInt64) -> Bool {
        hedgeDelay > 0 && now > began && (now - began) / 500_000 >= UInt64(hedgeDelay)
    }

    /// Nanoseconds of the monotonic clock, or of this thread's `ManualClock`.
    @inlinable public static var now: UInt64 {
        if let clock = ManualClock.current { return clock.now }
        var time = timespec()
        clock_gettime(CLOCK_MONOTONIC, &time)
        return UInt64(clamping: time.tv_sec) &* 1_000_000_000 &+ UInt64(clamping: time.tv_nsec)
    }
}
