// SPDX-License-Identifier: Apache-2.0
internal import HTTPTypes
internal import KMSStore
internal import KMSSupport
internal import NIOCore
package import NIOPosix

/// Slow operations. They have threads of their own, because Swift's also run the router and accept the connections.
package final class WorkQueue: Sendable {
    /// How a job leaves the queue.
    enum Turn {
        case atOnce, afterWaiting, refused

        /// A client may close its side after its request and still read the response, so only a busy server drops it.
        func admits(_ client: Connections.Connection?) -> Bool {
            switch self {
            case .atOnce: true
            case .afterWaiting: client?.hasLeft != true
            case .refused: false
            }
        }
    }

    private struct Job: Sendable {
        let turn: Turn
        let body: @Sendable (Turn) -> Void
    }

    private struct State {
        var jobs: FairQueue<Job>
        /// The threads that take jobs.
        var workers: Int = 0
    }

    /// For operations with asymmetric keys.
    package static let keyUseThreads: NIOThreadPool = startThreads()
    /// For new keys. One can take seconds, and must hold up no signature.
    package static let keyMakingThreads: NIOThreadPool = startThreads()

    private let threads: NIOThreadPool
    private let connections: Connections
    private let metrics: Metrics
    private let state: Locked<State>

    /// - Parameter limit: of the waiting operations.
    init(on threads: NIOThreadPool, limit: Int, _ connections: Connections, _ metrics: Metrics) {
        self.threads = threads
        self.connections = connections
        self.metrics = metrics
        state = Locked(State(jobs: FairQueue(limit: limit)))
    }

    private static func startThreads() -> NIOThreadPool {
        let pool = NIOThreadPool(numberOfThreads: max(1, System.coreCount))
        pool.start()
        return pool
    }

    /// Calls `body` exactly once, and for a refusal at once.
    func submit(operations: Int, of owner: String, _ body: @escaping @Sendable (Turn) -> Void) {
        let (refused, needsWorker) = changing { state in
            let hasFreeThread = state.workers < threads.numberOfThreads
            if hasFreeThread { state.workers += 1 }
            let job = Job(turn: hasFreeThread ? .atOnce : .afterWaiting, body: body)
            return (state.jobs.add(job, size: operations, of: owner), hasFreeThread)
        }
        if needsWorker { threads.submit { _ in self.work() } }
        for job in refused { job.body(.refused) }
    }

    /// - Throws: `KMSError` 503 if the queue has no room, or the client has left.
    func perform<Value: Sendable>(
        for principal: Principal, _ context: KMSContext, _ operation: @escaping @Sendable () throws -> Value
    ) async throws -> Value {
        // A refusal would spend an approval. So such a request has a line of its own, and is never dropped.
        let owner = context.approval?.id ?? principal.id
        let client = context.approval == nil ? context.connection(among: connections) : nil
        return try await withCheckedThrowingContinuation { continuation in
            submit(operations: 1, of: owner) { [metrics] turn in
                guard turn.admits(client) else {
                    if turn == .refused { metrics.requestsRefused.add() }
                    return continuation.resume(
                        throwing: KMSError(.serviceUnavailable, "Too many slow operations are waiting; try again soon"))
                }
                continuation.resume(with: Result(catching: operation))
            }
        }
    }

    private func work() {
        while let job = nextJob() { job.body(job.turn) }
    }

    private func nextJob() -> Job? {
        changing { state in
            let job = state.jobs.next()
            if job == nil { state.workers -= 1 }
            return job
        }
    }

    private func changing<Value>(_ body: (inout State) -> Value) -> Value {
        state.withLock { state in
            let before = state.jobs.size
            defer { metrics.waitingOperations.add(state.jobs.size - before) }
            return body(&state)
        }
    }
}
