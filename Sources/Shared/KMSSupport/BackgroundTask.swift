// SPDX-License-Identifier: Apache-2.0
internal import CTaskScheduler

/// Runs closures as tasks in the scheduler's background lane (`task_thread.h`), inside the fork gate.
package enum BackgroundTask {
    fileprivate final class Work {
        let body: () -> Void

        init(_ body: @escaping () -> Void) { self.body = body }
    }

    /// Starts a task from any thread, and returns whether that worked. If the program allows no thread, `body` runs
    /// before this call returns, and `Gate.isTask` is false for it.
    package static func begin(_ body: @escaping () -> Void) -> Bool {
        let work: Unmanaged<Work> = .passRetained(Work(body))
        let hasBegun: Bool = task_begin(runWork, work.toOpaque(), UInt32(TASK_BACKGROUND_LANE), 0, {}) == 0
        if !hasBegun { work.release() }
        return hasBegun
    }

    /// Starts a task from another one, as `task_spawn` does.
    package static func spawn(_ body: @escaping () -> Void) -> UnsafeMutableRawPointer? {
        let work: Unmanaged<Work> = .passRetained(Work(body))
        let task: UnsafeMutableRawPointer? = task_spawn(runWork, work.toOpaque())
        if task == nil { work.release() }
        return task
    }
}

private func runWork(_ work: UnsafeMutableRawPointer?) {
    if let work { Gate.inside { Unmanaged<BackgroundTask.Work>.fromOpaque(work).takeRetainedValue().body() } }
}
