// SPDX-License-Identifier: Apache-2.0
import CommandSupport
import FoundationEssentials
import KMSSupport
import KMSTransport

/// Sends the few requests to an ACME CA that need no account.
struct CAConnection {
    struct Directory: Decodable {
        struct Meta: Decodable { let caaIdentities: [String]? }
        let newNonce: String?
        let revokeCert: String?
        let renewalInfo: String?
        let meta: Meta?
    }

    /// The URL of the CA's directory.
    let directory: String
    let tls: TLSOptions
    let proxy: ProxySettings

    /// Fails unless the CA responds with success.
    func get(_ url: String) throws -> HTTPResponse {
        let response = try send(.get, to: url)
        guard (200...204).contains(response.status) else {
            let isBusy = response.status == 429 || response.status >= 500
            throw CommandFailure(isBusy ? .temporary : .invalidResponse, "HTTP status \(response.status)")
        }
        return response
    }

    /// The response's `wantedHeader` is the nonce for the next request.
    func send(_ method: HTTPRequest.Method, to url: String, jws: [UInt8]? = nil) throws -> HTTPResponse {
        guard url.hasPrefix("https://") else { throw CommandFailure(.invalidResponse, "it is no HTTPS URL") }
        let slash = url.dropFirst("https://".count).firstIndex(of: "/") ?? url.endIndex
        var options = TransportOptions(endpoint: String(url[..<slash]))
        options.tls = tls
        options.maximumResponseBytes = 64 << 10
        options.proxy = proxy
        options.server = "the CA"
        var request = HTTPRequest(method, "/" + url[slash...].dropFirst(), body: jws, isRepeatable: false)
        request.isProbe = true
        request.expectsJSON = url == directory
        request.wantedHeader = "replay-nonce"
        if method == .post {
            let headers = [("Accept", "*/*"), ("User-Agent", "kms-pkcs11"), ("Content-Type", "application/jose+json")]
            request.headers = RequestHeaders(headers.map { ($0, Secret($1)) })
        }
        return try CurlTransport(options).perform(request, deadline: Deadline(milliseconds: 10_000))
    }
}
