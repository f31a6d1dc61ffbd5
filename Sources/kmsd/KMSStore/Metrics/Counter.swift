internal import Glibc
internal import Synchronization

/// Counts up; any number of threads, no lock.
package final class Counter: Sendable {
    private let count = Atomic<UInt64>(0)

    package init() {}

    package var value: UInt64 { count.load(ordering: .relaxed) }

    package func add(_ more: UInt64 = 1) { count.wrappingAdd(more, ordering: .relaxed) }

    /// Adds the processor time that something takes on this thread, in nanoseconds.
    func addTime<Value>(of work: () throws -> Value) rethrows -> Value {
        let begin = Counter.processorTime
        defer { add(Counter.processorTime &- begin) }
        return try work()
    }

    private static var processorTime: UInt64 {
        var time = timespec()
        clock_gettime(CLOCK_THREAD_CPUTIME_ID, &time)
        return UInt64(time.tv_sec) &* 1_000_000_000 &+ UInt64(time.tv_nsec)
    }
}

/// Goes up and down; any number of threads, no lock.
package final class Gauge: Sendable {
    private let level = Atomic<Int>(0)

    package init() {}

    package var value: Int { level.load(ordering: .relaxed) }

    package func set(_ value: Int) { level.store(value, ordering: .relaxed) }

    /// - Returns: the new value.
    @discardableResult
    package func add(_ more: Int) -> Int { level.wrappingAdd(more, ordering: .relaxed).newValue }
}
