internal import CCurl
package import KMSSupport

/// One HTTP request, relative to the transport's endpoint.
package struct HTTPRequest: Sendable {
    package enum Method: String, Sendable {
        case get = "GET"
        case post = "POST"
        case put = "PUT"
        case patch = "PATCH"
        case delete = "DELETE"
    }

    package var method: Method
    /// Path and query, already percent-encoded, with a leading slash.
    package var path: String
    package var authorization: Authorization?
    /// nil: the usual ones are all that it needs.
    package var headers: RequestHeaders?
    package var body: [UInt8]?
    /// Whether the request may be sent again when its fate is unknown (reads, signatures, authentication).
    package var isRepeatable: Bool
    /// If false, the transport may return 204 as soon as the request has left. The request must have no body.
    package var needsResponse: Bool = true
    /// Whether the body of a 2xx answer must be JSON, or else comes from something that is not the KMS.
    package var expectsJSON = true
    /// Whether the answer's Date and the address that it came from are of interest.
    package var isProbe = false
    /// Whether the transport checks that a refusal is the KMS's own (`HTTPResponse.isUnrecognized`).
    package var verifiesRefusal: Bool = false
    /// The lowercase name of a response header that the caller needs.
    package var wantedHeader: String?
    /// The only node to ask, as an index of the endpoints: one attempt, without failover. nil: the transport chooses.
    package var node: Int?

    /// - Parameter authorization: the value of the Authorization header.
    package init(
        _ method: Method, _ path: String, authorization: Secret? = nil, body: consuming [UInt8]? = nil,
        isRepeatable: Bool = true
    ) {
        self.method = method
        self.path = path
        self.authorization = authorization.map { Authorization($0) }
        self.body = body
        self.isRepeatable = isRepeatable
    }
}

/// Any answer that is HTTP, whatever its status.
package struct HTTPResponse: Sendable {
    package var status: Int
    package var contentType: String
    package var body: [UInt8]
    /// What the server asks to wait before the next try (Retry-After), in seconds.
    package var retryAfterSeconds: Int?
    /// The response's x-request-id, or its equivalent at AWS or Azure.
    package var requestID: String?
    /// The answer's Date, as the KMS wrote it, if the request is a probe.
    package var date: String?
    /// The value of the request's `wantedHeader`.
    package var wantedHeader: String?
    /// The numeric address that answered a probe: the host's, or the proxy's if there is one.
    package var peer: String?
    /// Where a redirect (3xx) points to, as an absolute URL. It is never followed.
    package var redirect: String?
    /// nil where nothing was sent.
    package var trace: RequestTrace?
    /// The node that responded, as an index of the endpoints.
    package var node = 0
    /// True for a status from 300 to 499 that does not come from the KMS, such as a proxy's error page.
    package var isUnrecognized: Bool = false

    /// Who has sent a response, as far as its form tells.
    package enum Origin: Sendable {
        case kms
        case otherServer
        /// It is the KMS's if the same endpoint passes a health check.
        case unknown
    }

    package init(status: Int, contentType: String, body: [UInt8], retryAfterSeconds: Int? = nil) {
        self.status = status
        self.contentType = contentType
        self.body = body
        self.retryAfterSeconds = retryAfterSeconds
    }
}

extension HTTPResponse {
    /// The KMS's clock, in seconds since 1970.
    package var serverTime: Int? {
        guard let date else { return nil }
        let seconds = curl_getdate(date, nil)
        return seconds >= 0 ? seconds : nil
    }
}

/// No answer that is HTTP. The message names endpoint and cause, never a credential.
package struct TransportError: Error, Sendable {
    package enum Kind: Sendable {
        /// The host name has no address.
        case resolution
        /// No TCP connection.
        case connection
        /// The TLS handshake failed or the certificate was refused.
        case tls
        /// The deadline passed.
        case timedOut
        /// The connection ended before the answer was complete.
        case interrupted
        /// The answer is not HTTP, is too large, or comes from elsewhere.
        case protocolViolation
        /// The request was never sent: wrong configuration, or a call from inside another request of this thread.
        case refused
        /// This process cannot have the memory that request or answer need.
        case noMemory
    }

    package var kind: Kind
    package var message: String
    /// The cause of a `.tls` error, if it is a known one.
    package var tlsFailure: TLSFailure?
    /// Not one byte of the request left, so that even a request with consequences may be tried again.
    package var wasNeverSent: Bool
    /// The connection had been kept from an earlier request and ended before one byte of the answer: most likely the
    /// server had closed it while it was idle.
    package var isStaleConnection: Bool = false
    /// nil where nothing was sent.
    package var trace: RequestTrace?

    package init(_ kind: Kind, _ message: String, wasNeverSent: Bool = false) {
        self.kind = kind
        self.message = message
        self.wasNeverSent = wasNeverSent
    }
}

package protocol HTTPTransport: AnyObject, Sendable {
    /// Sends `request` and returns the answer by `deadline`, connecting as needed.
    func perform(_ request: HTTPRequest, deadline: Deadline) throws(TransportError) -> HTTPResponse

    /// The slot's, for what only the backend can count.
    var counters: Counters { get }

    /// The number of endpoints.
    var nodeCount: Int { get }

    /// The nodes to ask, in order, after `node` has refused a login or lacks a key. `perform` returns such a response as
    /// it is. A caller opts into the other nodes by sending its request again with `HTTPRequest.node`.
    func nodes(afterRefusalBy node: Int) -> [Int]

    /// Sends further requests to `node`, because it has served a request that another node refused.
    func move(to node: Int)

    /// Looks up the addresses of all nodes, so that they are known during a DNS outage.
    func lookUpAddresses(deadline: Deadline)
}

/// A transport with one node.
extension HTTPTransport {
    package var nodeCount: Int { 1 }

    package func nodes(afterRefusalBy node: Int) -> [Int] { [] }

    package func move(to node: Int) {}

    package func lookUpAddresses(deadline: Deadline) {}
}

/// Where and how to connect. All files are read beforehand, so that nothing on disk is needed after fork.
package struct TransportOptions: Sendable {
    /// Equivalent nodes, `https://host[:port][/prefix]`.
    package var endpoints: [String]
    /// What error messages call the server.
    package var server = "the KMS"
    package var endpointChoice = EndpointChoice.lastGood
    /// Endpoints on this very machine may be `http://`: local APIs and agents.
    package var allowsLoopbackHTTP = false
    /// Addresses that may be `http://` as well: those of a cloud's metadata services, which only the machine itself
    /// reaches. Never for a KMS.
    package var plainAddresses: [String] = []
    /// How long an endpoint may be silent before another one is asked, in milliseconds.
    package var failoverMilliseconds = 2_000
    package var tls = TLSOptions()
    /// The proxy for `https://` endpoints; `http://` never uses one. nil: the environment's, read when the transport is
    /// made.
    package var proxy: ProxySettings?
    /// Largest answer accepted, in bytes.
    package var maximumResponseBytes: Int
    /// The slot's, shared by everything that serves it.
    package var counters = Counters()
    /// A request that takes longer is worth a line in the log, in milliseconds; 0: none is.
    package var slowMilliseconds = 0
    /// How many requests may be under way at once; 0: any number.
    package var maximumRequests = 0
    /// The status that an answer stands for; nil: its own. Some servers refuse for too many requests with 400.
    package var statusOf: (@Sendable (HTTPResponse) -> Int)?
    package var retriesInternalErrors: Bool = false
    /// Tells the KMS's refusals from those of other servers. Without it, all are the KMS's.
    package var originOf: (@Sendable (HTTPResponse) -> HTTPResponse.Origin)?
    /// A request that each node serves without a credential and without a fee.
    package var healthRequest: HTTPRequest?
    /// Whether a task that finds all connections busy waits for one, while a health request opens another.
    package var opensSpareConnections: Bool = false

    package init(endpoint: String) { self.init(endpoints: [endpoint]) }

    package init(endpoints: [String]) {
        self.endpoints = endpoints
        maximumResponseBytes = 16 << 20
    }
}
