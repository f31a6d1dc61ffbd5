// SPDX-License-Identifier: Apache-2.0
internal import CTaskScheduler
internal import KMSSupport

/// The connections of the task thread to one node.
///
/// A new connection costs two round trips, and a busy one is free within one. So a request waits for a busy connection
/// while a spare one is opened. Tasks switch only when they wait, so the state needs no lock.
final class TaskConnections: @unchecked Sendable {
    private struct State {
        let generation: UInt64 = Gate.generation
        /// The requests in progress that did not have to connect.
        var busyCount: Int = 0
        var waiters: [UnsafeMutableRawPointer?] = []
        var isOpeningSpare: Bool = false
        /// The time of a quick request, in nanoseconds. One slow request hardly raises it.
        var roundTrip: UInt64?
    }

    /// A KMS that is closer than this is not worth the wait, in milliseconds.
    private static var minRoundTrip: Int { 5 }
    private static var maxWaitMilliseconds: Int { 500 }

    let pool: CurlPool<CurlHandle> = CurlPool()
    @exclusivity(unchecked) private var state: State = State()

    /// Skips spares that the server or a firewall has closed, because a busy connection is free sooner than a new one.
    func takeIdle() -> CurlHandle? {
        forgetParent()
        while let handle = pool.take() {
            if state.busyCount == 0 || handle.sockets.isConnected { return handle }
        }
        return nil
    }

    func put(_ handle: CurlHandle) {
        pool.put(handle)
        forgetParent()
        if !state.waiters.isEmpty { task_wake(state.waiters.removeFirst()) }
    }

    /// Runs a request.
    func track(isConnected: Bool, _ body: () throws(TransportError) -> HTTPResponse) throws(TransportError)
        -> HTTPResponse
    {
        guard isConnected else { return try body() }
        forgetParent()
        state.busyCount += 1
        defer { state.busyCount -= 1 }
        let began: UInt64 = Deadline.now
        let response: HTTPResponse = try body()
        let ceiling: UInt64 = state.roundTrip.map { $0 + $0 / 4 } ?? .max
        state.roundTrip = min(Deadline.now &- began, ceiling)
        return response
    }

    /// Returns the first connection that becomes idle, or nil if the caller had better open its own.
    func awaitBusy(before deadline: Deadline, openingSpare open: @escaping () -> Void) -> CurlHandle? {
        forgetParent()
        let roundTrip: Int = Int(clamping: (state.roundTrip ?? 0) / 1_000_000)
        guard state.waiters.count < state.busyCount, roundTrip >= Self.minRoundTrip else { return nil }
        if !state.isOpeningSpare {
            let task: UnsafeMutableRawPointer? = BackgroundTask.spawn { [self] in
                open()
                state.isOpeningSpare = false
            }
            state.isOpeningSpare = task != nil
        }
        let own: UnsafeMutableRawPointer? = task_self()
        state.waiters.append(own)
        defer { state.waiters.removeAll { $0 == own } }
        let milliseconds: Int = min(roundTrip * 3 / 2, Self.maxWaitMilliseconds, deadline.remaining / 2)
        _ = Gate.wait(for: nil, count: 0, milliseconds: milliseconds)
        return pool.take()
    }

    private func forgetParent() { if state.generation != Gate.generation { state = State() } }
}
