internal import Glibc
internal import KMSSupport

/// Threads that share one piece of work and are gone when it is done. For work that waits for a network many times over:
/// a host's thread would wait for one answer after the other.
package enum Crew {
    private final class Job: Sendable {
        let count: Int
        let body: @Sendable (Int) -> Void
        private let next = Locked(0)
        private let finished = Locked(0)

        init(_ count: Int, _ body: @escaping @Sendable (Int) -> Void) {
            self.count = count
            self.body = body
        }

        var isDone: Bool { finished.withLock { $0 >= count } }

        func run() {
            while let index = next.withLock({ next -> Int? in
                guard next < count else { return nil }
                defer { next += 1 }
                return next
            }) {
                body(index)
                finished.withLock { $0 += 1 }
            }
        }
    }

    /// Calls `body` with each number below `count`, on the calling thread and on up to `threads - 1` others.
    ///
    /// A system that gives no thread makes it slower, not wrong. The calling thread steps out of the fork gate while it
    /// waits for the others; `body` runs inside it.
    static func work(count: Int, threads: Int, _ body: @escaping @Sendable (Int) -> Void) {
        let job = Job(count, body)
        var others: [pthread_t] = []
        // The host's signals are for the host's threads.
        var all = sigset_t()
        var before = sigset_t()
        sigfillset(&all)
        pthread_sigmask(SIG_SETMASK, &all, &before)
        for _ in 0..<max(0, min(threads, count) - 1) where HostThreads.areAllowed {
            var thread = pthread_t()
            let context = Unmanaged.passRetained(job)
            let code = pthread_create(
                &thread, nil,
                { context in
                    if let context { Gate.inside { Unmanaged<Job>.fromOpaque(context).takeRetainedValue().run() } }
                    return nil
                }, context.toOpaque())
            guard code == 0 else {
                context.release()
                break
            }
            others.append(thread)
        }
        pthread_sigmask(SIG_SETMASK, &before, nil)
        job.run()
        // A task must not block the thread that it shares with other tasks.
        while Gate.isTask, !job.isDone { Gate.pause(milliseconds: 2) }
        for thread in others { Gate.outside { _ = pthread_join(thread, nil) } }
    }

    /// What `body` makes of each element, in their order. After a failure no other element is begun.
    package static func map<Element: Sendable, Result: Sendable>(
        _ elements: [Element], threads: Int,
        _ body: @escaping @Sendable (Element) throws(BackendError) -> Result
    ) throws(BackendError) -> [Result] {
        let results = Locked<[Result?]>(Array(repeating: nil, count: elements.count))
        let failure = Locked<BackendError?>(nil)
        work(count: elements.count, threads: threads) { index in
            guard failure.withLock({ $0 == nil }) else { return }
            do throws(BackendError) {
                let result = try body(elements[index])
                results.withLock { $0[index] = result }
            } catch {
                failure.withLock { $0 = error }
            }
        }
        if let failure = failure.withLock({ $0 }) { throw failure }
        return results.withLock { $0 }.compactMap(\.self)
    }
}
