// SPDX-License-Identifier: Apache-2.0
internal import KMSModel
internal import KMSSupport
package import KMSTransport

/// A replacement for the connections to the servers that issue credentials. Tests use it to script their responses.
package protocol TokenTransports: Sendable {
    func transport(for options: TransportOptions) -> any HTTPTransport
}

/// The connection to a server that issues credentials: a token endpoint, STS or a metadata service.
///
/// It shares only CAs, minimum TLS version and proxy with the KMS. Every other setting is for the KMS alone.
final class TokenService: Sendable {
    private let options: TransportOptions
    private let transport: Locked<(any HTTPTransport)?>

    /// - Parameters:
    ///   - slot: nil for a service of this machine, which a proxy could not reach.
    ///   - plainAddresses: the hosts besides loopback that may use http://; nil requires https://.
    ///   - transports: replaces those of the slot.
    ///   - status: maps the service's transient errors to 429 or a server error, which are retried.
    init(
        _ url: String, _ slot: Configuration.Slot?, name: String = "the token endpoint", plainAddresses: [String]?,
        maxBytes: Int = 1 << 20, transports: (any TokenTransports)? = nil,
        status: @escaping @Sendable (HTTPResponse) -> Int? = { _ in nil }
    ) {
        var options = TransportOptions(endpoint: url)
        (options.server, options.maximumResponseBytes) = (name, maxBytes)
        (options.allowsLoopbackHTTP, options.plainAddresses) = (plainAddresses != nil, plainAddresses ?? [])
        if let tls = slot?.tls {
            options.tls = TLSOptions(authorities: tls.authorities)
            options.tls.addsSystemAuthorities = tls.addsSystemAuthorities
            options.tls.minimumVersion = tls.minimumVersion
        }
        options.proxy = slot?.proxy ?? ProxySettings()
        options.statusOf = { status($0) ?? ($0.status >= 500 ? 503 : $0.status) }
        self.options = options
        transport = Locked((transports ?? slot?.tokenTransports)?.transport(for: options))
    }

    func perform(_ request: HTTPRequest, deadline: Deadline) throws(TransportError) -> HTTPResponse {
        try transport.kept { () throws(TransportError) -> any HTTPTransport in try CurlTransport(options) }
            .perform(request, deadline: deadline)
    }

    static func form(_ fields: [(String, String)]) -> String {
        fields.map { "\($0)=\(PercentCoding.encode($1.utf8))" }.joined(separator: "&")
    }

    /// The POST of a form. The caller wipes its body.
    static func post(_ path: String, _ fields: [(String, String)], secrets: [(String, Secret)], accept: String)
        -> HTTPRequest
    {
        var body = Array(form(fields).utf8)
        body.reserveCapacity(secrets.reduce(body.count) { $0 + $1.0.utf8.count + 2 + 3 * $1.1.count })
        for (name, secret) in secrets {
            body += "&\(name)=".utf8
            secret.withBytes { for byte in $0 { body += PercentCoding.encode(CollectionOfOne(byte)).utf8 } }
        }
        var request = HTTPRequest(.post, path, body: consume body)
        let headers = [("Accept", accept), ("Content-Type", "application/x-www-form-urlencoded")]
        request.headers = RequestHeaders(headers.map { ($0, Secret($1)) })
        return request
    }
}
