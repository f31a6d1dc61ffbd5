// SPDX-License-Identifier: Apache-2.0
import CommandSupport
import KMSClient
import KMSModel
import KMSSupport
import KMSTransport
import OpenSSLCrypto

/// A trusted CA certificate of kmsd that is old enough to have been renewed.
package struct ExpiringCA {
    package let expiry: Timestamp
    private let certificate: Certificate
    private let slot: Configuration.Slot
    private let context: LibraryContext

    /// Returns nil, without any request, unless the slot trusts a kmsd whose CA expires within three years.
    package init?(of slot: Configuration.Slot) {
        guard slot.hasFortanixAPI, let pem = slot.tls.authorities, let context = try? ToolContext.get() else {
            return nil
        }
        let all: [Certificate] = Certificate.all(in: pem, in: context).filter { $0.subject.contains("kmsd CA ".utf8) }
        let current: [Certificate] = all.filter { old in !all.contains { $0.renews(old, in: context) } }
        let dated: [(certificate: Certificate, end: Int64)] = current.compactMap { certificate in
            (try? certificate.validity(in: context)).map { (certificate, $0.upperBound) }
        }
        // A file can still have the CA of a former kmsd.
        guard let last = dated.filter({ $0.end < Timestamp.now.seconds + 1_096 * 86_400 }).max(by: { $0.end < $1.end })
        else { return nil }
        expiry = Timestamp(seconds: last.end)
        certificate = last.certificate
        self.slot = slot
        self.context = context
    }

    /// The renewed certificate, which kmsd sends in its handshakes; nil if no endpoint has one.
    ///
    /// The connection is not verified, because the old certificate may have expired. The old key's signature is the proof.
    package func renewal() -> Certificate? {
        for endpoint in slot.endpoints {
            let deadline: Deadline = Deadline(milliseconds: slot.deadlineMilliseconds)
            guard let peer = try? Connection(slot, endpoints: [endpoint]).transport.peerCertificate(deadline: deadline),
                let offered = Certificate.all(in: peer.lastOfChain, in: context).first,
                offered.renews(certificate, in: context)
            else { continue }
            return offered
        }
        return nil
    }
}

extension SavedConnection {
    /// Replaces an expiring CA certificate of kmsd with its renewal.
    ///
    /// - Returns: whether there was one.
    @discardableResult
    package mutating func renewCA(proxy: ProxySettings) throws -> Bool {
        var slot: Configuration.Slot = try slot()
        slot.proxy = proxy
        guard let renewed = ExpiringCA(of: slot)?.renewal(),
            let text = renewed.replacingPredecessor(in: slot.tls.authorities ?? [], in: try ToolContext.get())
        else { return false }
        authorities = String(decoding: text, as: UTF8.self)
        return true
    }
}
