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
///
/// An order does not name the certificate that it replaces, so the CA does not exempt it from its rate limits.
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

    private struct Information: Decodable {
        struct Window: Decodable { let start: String, end: String }
        let suggestedWindow: Window
    }

    init(from ca: CAConnection, chain: CertificateChain?) {
        // lego 5 also takes the short name of a CA.
        guard ca.directory.hasPrefix("https://") else { return }
        let response: HTTPResponse
        do {
            response = try ca.get(ca.directory)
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
        let directory = try? JSONDecoder().decode(CAConnection.Directory.self, from: Data(response.body))
        caaIdentity = directory?.meta?.caaIdentities?.first
        guard let id = chain.flatMap(Self.identifier), let base = directory?.renewalInfo else { return }
        window = try? Self.window(in: ca.get(base + (base.hasSuffix("/") ? "" : "/") + id).body)
    }

    /// Section 4.1: the issuer's key identifier and the serial number, both in base64url.
    private static func identifier(of chain: CertificateChain) -> String? {
        guard let key = try? chain.leaf.authorityKeyIdentifier(in: ToolContext.get()) else { return nil }
        return Base64URL.text(key) + "." + Base64URL.text(Array(chain.serialBytes))
    }

    /// Returns nil for an invalid response.
    package static func window(in body: [UInt8]) -> ClosedRange<Int64>? {
        guard let window = try? JSONDecoder().decode(Information.self, from: Data(body)).suggestedWindow,
            let start = Timestamp(iso8601: window.start)?.seconds,
            let end = Timestamp(iso8601: window.end)?.seconds, start < end
        else { return nil }
        return start...end
    }
}
