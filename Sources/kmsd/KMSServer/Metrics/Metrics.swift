package import KMSStore

/// What a server counts while it works. Labels never hold names or ids of objects.
package final class Metrics: Sendable {
    package let requests = RequestMetrics()
    /// Being answered.
    package let inFlight = Gauge()
    /// In the queues for slow operations.
    package let waitingOperations: Gauge = Gauge()
    /// Of the long bodies of these requests.
    let bodyBytes = Gauge()
    /// Answered 503 because so many others, or so long ones, were being answered.
    package let requestsRefused = Counter()
    package let operations = OperationCounts()
    package let connectionsOpened = Counter()
    /// Closed at once, because all others were busy.
    package let connectionsRefused = Counter()
    /// Closed while waiting, in favour of a new one.
    package let connectionsEvicted = Counter()
    /// Closed because the client took too long for the TLS handshake.
    package let handshakesTimedOut = Counter()

    /// When the certificate that clients see ends, in seconds since 1970; 0 without a listener.
    package let certificateEnd = Gauge()
    let certificateStart = Gauge()
    let storedCertificates = CertificateExpiry()

    package init() {}

    /// Returns how many requests count against their limit. Slow operations have their own, and keep no login out.
    func addRequest() -> Int { inFlight.add(1) - waitingOperations.value }
}
