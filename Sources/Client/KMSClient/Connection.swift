package import KMSBackend
package import KMSSupport
package import KMSTransport

/// The KMS of one slot: how to reach it, and what speaks its language. The token and `kmsctl doctor` hold one.
package struct Connection: Sendable {
    package let transport: CurlTransport
    package let backend: any Backend

    /// - Parameter endpoints: these of the slot's; nil: all.
    package init(
        _ slot: Configuration.Slot, endpoints: [String]? = nil, counters: Counters = Counters(),
        log: LogSettings = LogSettings()
    ) throws(TransportError) {
        transport = try CurlTransport(slot.transportOptions(endpoints ?? slot.endpoints, counters: counters, log: log))
        backend = BackendTable.make(slot, transport: transport)
    }
}

extension Configuration.Slot {
    fileprivate func transportOptions(_ endpoints: [String], counters: Counters, log: LogSettings) -> TransportOptions {
        var options = TransportOptions(endpoints: endpoints)
        options.endpointChoice = endpointChoice
        options.failoverMilliseconds = failoverMilliseconds
        options.allowsLoopbackHTTP = allowsLoopbackHTTP
        options.tls = tls
        options.proxy = proxy
        options.counters = counters
        options.slowMilliseconds = log.slowMilliseconds
        options.maximumRequests = maximumConcurrentRequests
        options.originOf = { [backend] in BackendTable.kind(backend).origin(of: $0) }
        options.healthRequest = healthRequest
        options.opensSpareConnections = keepReadySeconds > 0
        options.statusOf = BackendTable.kind(backend).statusOf
        options.retriesInternalErrors = BackendTable.kind(backend).retriesInternalErrors
        return options
    }

    /// A request that every node answers without a credential.
    package var healthRequest: HTTPRequest { BackendTable.kind(backend).healthRequest }

    /// Whether the KMS charges for each authenticated request.
    package var isBilled: Bool { BackendTable.kind(backend).usesCloudIAM }

    /// How the slot gets an endpoint.
    package var endpointRemedy: String {
        let variable = BackendTable.kind(backend).variables.first { $0.key == "api_endpoint" }
        return (variable.map { "set \($0.name), or " } ?? "set ") + "api_endpoint in \(settingsPlace)"
    }
}
