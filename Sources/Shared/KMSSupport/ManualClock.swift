public import CForkSupport
internal import Synchronization

/// A monotonic clock that a test sets, in place of the system's.
///
/// Inside `run`, `Deadline.now` reads this clock, and `Gate.pause` advances it instead of sleeping. Deadlines, retries
/// and the lifetime of sessions therefore follow it. Other threads, and libcurl's own timeouts, are not affected.
public final class ManualClock: Sendable {
    /// Far from zero, which some callers read as "never".
    private let time = Atomic<UInt64>(1_000_000_000_000)

    package init() {}

    /// The clock of the calling thread; nil outside of tests.
    @inlinable static var current: ManualClock? {
        manual_clock().map { Unmanaged<ManualClock>.fromOpaque($0).takeUnretainedValue() }
    }

    /// The time in nanoseconds.
    public var now: UInt64 { time.load(ordering: .relaxed) }

    package func advance(milliseconds: Int) {
        time.wrappingAdd(UInt64(clamping: milliseconds) &* 1_000_000, ordering: .relaxed)
    }

    package func advance(seconds: Int) { advance(milliseconds: seconds * 1_000) }

    /// Runs `body` with this clock as that of the calling thread. Several threads can share one.
    package func run<Result, Failure: Error>(_ body: () throws(Failure) -> Result) throws(Failure) -> Result {
        let outer = manual_clock_exchange(Unmanaged.passUnretained(self).toOpaque())
        defer { withExtendedLifetime(self) { _ = manual_clock_exchange(outer) } }
        return try body()
    }
}
