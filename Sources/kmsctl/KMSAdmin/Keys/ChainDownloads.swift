// SPDX-License-Identifier: Apache-2.0
import CommandSupport
import KMSChains
import KMSSupport
import KMSTransport

/// The chains that one run fetches by HTTPS. It fetches each once, and waits for an unreachable host once.
package final class ChainDownloads {
    private var chains: [String: Result<CertificateChain?, any Error>] = [:]
    private var hosts: [String: Result<CurlTransport, TransportError>] = [:]

    /// A chain file with its three earlier chains has about 25 KB.
    private static var maxBytes: Int { 256 << 10 }
    private static var timeoutMilliseconds: Int { 10_000 }

    package init() {}

    /// Whether the text is meant as a URL, and not as a path.
    package static func isURL(_ text: String) -> Bool {
        let scheme: Substring = text.prefix { $0.isASCII && $0.isLetter }
        return !scheme.isEmpty && text.dropFirst(scheme.count).hasPrefix("://")
    }

    /// The error does not repeat the text, which may have a password or a token.
    package static func url(_ text: String) throws(CommandFailure) -> EndpointURL {
        guard isURL(text), let url = try? EndpointURL(text) else {
            throw CommandFailure(
                .input, "a chain's URL must have the form https://host[:port]/path, without a user name or a query",
                remedy: "A chain is public, so publish it without access control.")
        }
        return url
    }

    /// Returns nil if the server has no such file.
    package func chain(at address: String) throws -> CertificateChain? {
        let result: Result<CertificateChain?, any Error> = chains[address] ?? Result { try fetch(Self.url(address)) }
        chains[address] = result
        return try result.get()
    }

    private func fetch(_ url: EndpointURL) throws -> CertificateChain? {
        let response: HTTPResponse
        do throws(TransportError) {
            response = try get(url)
        } catch {
            let remedy: String =
                switch error.kind {
                case .tls: "Check that server's certificate. For a private CA, add it to this machine's trust store."
                case .protocolViolation: "Check the URL. A chain file has at most \(Self.maxBytes >> 10) KB."
                default: "Check the URL and that server. The installed certificate stays."
                }
            // The code `unreachable` would mean the KMS.
            throw CommandFailure(.temporary, "cannot fetch \(url): \(error.message)", remedy: remedy)
        }
        if response.status == 404 { return nil }
        guard response.status == 200 else {
            let cause: String = response.redirect.map(response.redirection) ?? "responds with HTTP \(response.status)"
            throw CommandFailure(.temporary, "\(url) \(cause)", remedy: "Use a URL that returns the chain to anyone.")
        }
        return try CertificateChain(content: response.body, from: url.text)
    }

    private func get(_ url: EndpointURL) throws(TransportError) -> HTTPResponse {
        let origin: String = String(url.text.dropLast(url.path.count))
        var options: TransportOptions = TransportOptions(endpoint: origin)
        options.maximumResponseBytes = Self.maxBytes
        options.server = "the chain's server"
        let host: Result<CurlTransport, TransportError> =
            hosts[origin] ?? Result { () throws(TransportError) in try CurlTransport(options) }
        hosts[origin] = host
        var request: HTTPRequest = HTTPRequest(.get, "/" + url.path.dropFirst(), isRepeatable: false)
        request.expectsJSON = false
        request.node = 0
        do throws(TransportError) {
            return try host.get().perform(request, deadline: Deadline(milliseconds: Self.timeoutMilliseconds))
        } catch {
            if error.kind != .protocolViolation { hosts[origin] = .failure(error) }
            throw error
        }
    }
}
