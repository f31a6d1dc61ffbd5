// SPDX-License-Identifier: Apache-2.0
import Glibc

/// Runs jobs side by side, but only one at a time, so they can share state. A job gives way only while it waits.
package final class Turns {
    private final class Job {
        let body: () -> Void

        init(_ body: @escaping () -> Void) { self.body = body }
    }

    private let mutex: UnsafeMutablePointer<pthread_mutex_t> = .allocate(capacity: 1)
    private var isRunning: Bool = false

    package init() { pthread_mutex_init(mutex, nil) }

    deinit { mutex.deallocate() }

    /// Returns when all have ended. Without a free thread, a job runs on this one.
    package func run(_ jobs: [() -> Void]) {
        guard jobs.count > 1 else { return jobs.first?() ?? () }
        // Each handshake restores the handler that it has found.
        let handler = signal(SIGPIPE, SIG_IGN)
        isRunning = true
        let all = jobs.map { body in
            Job { [mutex] in
                pthread_mutex_lock(mutex)
                body()
                pthread_mutex_unlock(mutex)
            }
        }
        withExtendedLifetime(all) {
            for thread in all.compactMap(Self.start) { pthread_join(thread, nil) }
        }
        isRunning = false
        signal(SIGPIPE, handler)
    }

    private static func start(_ job: Job) -> pthread_t? {
        var thread = pthread_t()
        let code = pthread_create(
            &thread, nil,
            { context in
                if let context { Unmanaged<Job>.fromOpaque(context).takeUnretainedValue().body() }
                return nil
            }, Unmanaged.passUnretained(job).toOpaque())
        guard code != 0 else { return thread }
        job.body()
        return nil
    }

    /// Lets the other jobs run during `body`, which must not touch what they share.
    package func waiting<Value, Failure>(_ body: () throws(Failure) -> Value) throws(Failure) -> Value {
        guard isRunning else { return try body() }
        pthread_mutex_unlock(mutex)
        defer { pthread_mutex_lock(mutex) }
        return try body()
    }
}
