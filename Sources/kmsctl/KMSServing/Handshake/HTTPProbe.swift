// SPDX-License-Identifier: Apache-2.0
import KMSChains
import KMSSupport
import KMSTransport

/// A GET request to one of this machine's own addresses, as a client of a host name would send it.
package struct HTTPProbe {
    package enum Response {
        case body(String)
        case redirect(String)
        /// Any other status.
        case status(Int)
        case refused
        /// The listener does not speak plain HTTP/1.1, is too slow, or has a certificate that cannot be verified.
        case unknown
    }

    /// `HOST:PORT`.
    package let address: String
    package let host: String
    package let path: String
    /// The chain that the address serves; nil for plain HTTP.
    package var chain: CertificateChain?

    private static var timeoutMilliseconds: Int { 3_000 }

    package init(address: String, host: String, path: String) {
        self.address = address
        self.host = host
        self.path = path
    }

    package func send() -> Response {
        var request = HTTPRequest(.get, path, isRepeatable: false)
        request.headers = RequestHeaders([("Host", Secret(host)), ("Accept", Secret("*/*"))])
        request.expectsJSON = false
        request.node = 0
        do {
            let deadline = Deadline(milliseconds: Self.timeoutMilliseconds)
            let response = try CurlTransport(options()).perform(request, deadline: deadline)
            if let target = response.redirect { return .redirect(target) }
            return response.status == 200
                ? .body(String(decoding: response.body, as: UTF8.self)) : .status(response.status)
        } catch let error as TransportError where error.kind == .connection {
            return .refused
        } catch {
            return .unknown
        }
    }

    private func options() throws -> TransportOptions {
        var options = TransportOptions(endpoint: (chain == nil ? "http://" : "https://") + address)
        options.plainAddresses = [try EndpointURL(address).host]
        options.proxy = ProxySettings()
        options.tls.authorities = try chain?.pem() ?? []
        options.tls.serverName = host
        return options
    }
}
