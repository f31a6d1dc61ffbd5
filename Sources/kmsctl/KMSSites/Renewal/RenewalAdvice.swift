// SPDX-License-Identifier: Apache-2.0
import CommandSupport
import FoundationEssentials
import KMSAdmin
import KMSChains
import KMSClient
import KMSModel
import KMSSupport
import KMSTransport
import OpenSSLCrypto

/// What a CA says without an account: its time, and its renewal information (ARI, RFC 9773).
package struct RenewalAdvice {
    /// By how many seconds the CA's clock is ahead of this machine's.
    package var clockOffset: Int64?
    /// When to renew, in seconds since 1970.
    package var window: ClosedRange<Int64>?
    /// Why the CA's directory could not be read.
    package var outage: String?
    /// Whether the outage can end without a change on this machine.
    var isOutageTemporary: Bool = false
    /// The domain by which CAA records name the CA.
    var caaIdentity: String?

    package init(clockOffset: Int64? = nil, window: ClosedRange<Int64>? = nil) {
        (self.clockOffset, self.window) = (clockOffset, window)
    }

    private struct Directory: Decodable {
        struct Meta: Decodable { let caaIdentities: [String]? }
        let renewalInfo: String?
        let meta: Meta?
    }

    private struct Information: Decodable {
        struct Window: Decodable { let start: String, end: String }
        let suggestedWindow: Window
    }

    init(directory url: String, chain: CertificateChain?, tls: TLSOptions, proxy: ProxySettings) {
        // lego 5 also takes the short name of a CA.
        guard url.hasPrefix("https://") else { return }
        let response: HTTPResponse
        do {
            response = try Self.get(url, tls, proxy)
        } catch let error as TransportError {
            outage = error.message
            isOutageTemporary = ![.tls, .refused].contains(error.kind)
            return
        } catch {
            outage = CommandFailure(error).message
            isOutageTemporary = CommandFailure(error).code == .temporary
            return
        }
        clockOffset = response.serverTime.map { Int64($0) - Timestamp.now.seconds }
        let directory = try? JSONDecoder().decode(Directory.self, from: Data(response.body))
        caaIdentity = directory?.meta?.caaIdentities?.first
        guard let id = chain.flatMap(Self.identifier), let base = directory?.renewalInfo else { return }
        window = try? Self.window(in: Self.get(base + (base.hasSuffix("/") ? "" : "/") + id, tls, proxy).body)
    }

    /// Section 4.1: the issuer's key identifier and the serial number, both in base64url.
    private static func identifier(of chain: CertificateChain) -> String? {
        guard let key = try? chain.leaf.authorityKeyIdentifier(in: ToolContext.get()) else { return nil }
        return Base64URL.text(key) + "." + Base64URL.text(Array(chain.serialBytes))
    }

    /// Returns nil for an invalid response.
    package static func window(in body: [UInt8]) -> ClosedRange<Int64>? {
        guard let window = try? JSONDecoder().decode(Information.self, from: Data(body)).suggestedWindow,
            let start = Timestamp(inAnyZone: window.start)?.seconds,
            let end = Timestamp(inAnyZone: window.end)?.seconds, start < end
        else { return nil }
        return start...end
    }

    private static func get(_ url: String, _ tls: TLSOptions, _ proxy: ProxySettings) throws -> HTTPResponse {
        guard url.hasPrefix("https://") else { throw CommandFailure(.invalidResponse, "it is no HTTPS URL") }
        let slash = url.dropFirst("https://".count).firstIndex(of: "/") ?? url.endIndex
        var options = TransportOptions(endpoint: String(url[..<slash]))
        (options.tls, options.maximumResponseBytes) = (tls, 64 << 10)
        options.proxy = proxy
        options.server = "the CA"
        var request = HTTPRequest(.get, "/" + url[slash...].dropFirst(), isRepeatable: false)
        request.isProbe = true
        let response = try CurlTransport(options).perform(request, deadline: Deadline(milliseconds: 10_000))
        guard response.status == 200 else {
            let isBusy = response.status == 429 || response.status >= 500
            throw CommandFailure(isBusy ? .temporary : .invalidResponse, "HTTP status \(response.status)")
        }
        return response
    }
}
