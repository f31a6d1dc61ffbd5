public import CForkSupport
package import CTaskScheduler  // A build in batches attributes `pollfd` to this module.
package import Glibc

/// The fork gate: who runs inside the library holds it, who waits steps out (`fork_support.h` says why).
///
/// Public for the same reason as `Locked`.
public enum Gate {
    /// Registers the fork handlers; false when the system refuses.
    package static func install() -> Bool { fork_support_install() == 0 }

    /// The number of forks between the process that loaded the library and this one.
    @inlinable public static var generation: UInt64 { fork_support_generation() }

    /// Goes up with each fork of this process: who remembers it knows whether a child has inherited what there was.
    package static var forks: UInt64 { fork_support_forks() }

    /// Runs `body` inside the gate. Every entry point does.
    @inlinable public static func inside<Result, Failure: Error>(_ body: () throws(Failure) -> Result) throws(Failure)
        -> Result
    {
        fork_gate_enter()
        defer { fork_gate_leave() }
        return try body()
    }

    /// Runs `body`, which only waits and touches no shared state, outside the gate.
    @inlinable public static func outside<Result, Failure: Error>(_ body: () throws(Failure) -> Result) throws(Failure)
        -> Result
    {
        let depth = fork_gate_suspend()
        defer { fork_gate_resume(depth) }
        return try body()
    }

    /// Whether the caller shares its thread with others, who go on while it waits (`task_thread.h`). It must wait by
    /// `pause` and `wait` alone.
    package static var isTask: Bool { task_is_current() }

    /// Waits outside the gate.
    package static func pause(milliseconds: Int) {
        if let clock = ManualClock.current { return clock.advance(milliseconds: milliseconds) }
        _ = wait(for: nil, count: 0, milliseconds: milliseconds)
    }

    /// poll(2), outside the gate.
    package static func wait(for descriptors: UnsafeMutablePointer<pollfd>?, count: Int, milliseconds: Int) -> Int32 {
        outside { task_poll(descriptors, nfds_t(count), Int32(clamping: milliseconds)) }
    }
}
