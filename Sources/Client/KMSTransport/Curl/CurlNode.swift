internal import KMSSupport

/// One endpoint as libcurl sees it: its settings and the connections to it.
final class CurlNode: Sendable {
    let url: EndpointURL
    private let threadPool: CurlPool<CurlHandle> = CurlPool()
    private let taskConnections: TaskConnections = TaskConnections()
    /// Made at the first request.
    let settings = Locked<CurlSettings?>(nil)

    init(_ url: EndpointURL) { self.url = url }

    /// Inside `CurlScope`: ends all idle connections.
    func close() {
        threadPool.removeAll()
        taskConnections.pool.removeAll()
    }

    /// One try, or two when a kept connection was closed by the server meanwhile. Inside `CurlScope`.
    func attempt(
        _ request: HTTPRequest, _ settings: CurlSettings, _ limits: Endpoints.Limits
    ) throws(TransportError) -> HTTPResponse {
        do throws(TransportError) {
            // Whatever stalls one connection may stall the others too.
            return try exchange(request, settings, limits, isFresh: limits.deadline.hedgeDelay > 0)
        } catch {
            if error.wasNeverSent { for lookup in settings.lookups { lookup.noteFailedConnection() } }
            let mayRepeat = request.isRepeatable || error.wasNeverSent
            guard error.isStaleConnection, mayRepeat, !limits.deadline.isOver else { throw error }
            settings.options.counters.count(.staleConnections)
        }
        return try exchange(request, settings, limits, isFresh: true)
    }

    private func exchange(
        _ request: HTTPRequest, _ settings: CurlSettings, _ limits: Endpoints.Limits, isFresh: Bool
    ) throws(TransportError) -> HTTPResponse {
        guard Gate.isTask else {
            return try exchange(request, on: threadPool.take(), settings, limits, isFresh: isFresh) {
                threadPool.put($0)
            }
        }
        let needsNewConnection: Bool = isFresh || !request.isRepeatable
        var idle: CurlHandle? = taskConnections.takeIdle()
        if idle == nil, !needsNewConnection, settings.options.opensSpareConnections {
            idle = taskConnections.awaitBusy(before: limits.deadline) { [self] in openSpare(settings) }
        }
        return try taskConnections.track(isConnected: idle != nil && !needsNewConnection) {
            () throws(TransportError) in
            try exchange(request, on: idle, settings, limits, isFresh: isFresh, taskConnections.put)
        }
    }

    /// A handle whose request failed does not reach `keep`: it ends here, with its connection.
    private func exchange(
        _ request: HTTPRequest, on idle: CurlHandle?, _ settings: CurlSettings, _ limits: Endpoints.Limits,
        isFresh: Bool, _ keep: (CurlHandle) -> Void
    ) throws(TransportError) -> HTTPResponse {
        let handle = if let idle { idle } else { try CurlHandle(settings) }
        let response = try CurlExchange(handle: handle, settings: settings, limits: limits)
            .run(request, isFresh: isFresh, since: Deadline.now)
        keep(handle)
        return response
    }

    private func openSpare(_ settings: CurlSettings) {
        guard let request = settings.options.healthRequest else { return }
        let milliseconds: Int = settings.options.failoverMilliseconds
        let limits = Endpoints.Limits(deadline: Deadline(milliseconds: milliseconds), connectMilliseconds: milliseconds)
        try? CurlScope.run(refusing: TransportError.nested) { () throws(TransportError) in
            _ = try? exchange(request, on: nil, settings, limits, isFresh: true, taskConnections.put)
        }
    }
}
