// SPDX-License-Identifier: Apache-2.0
import CommandSupport
import KMSClient
import KMSModel
import KMSSupport
import KMSTransport
import OpenSSLCrypto

/// The renewal of a CA certificate of kmsd that a slot trusts.
package struct RenewedCA {
    package let certificate: Certificate
    /// When the slot's copy expires.
    package let oldExpiry: Timestamp

    /// Takes the certificate from kmsd's handshake. It connects only if a trusted CA of kmsd expires within three years.
    ///
    /// The connection is not verified, because the old certificate may have expired. The old key's signature is the proof.
    package init?(for slot: Configuration.Slot) {
        guard slot.hasFortanixAPI, let pem = slot.tls.authorities, let context = try? ToolContext.get() else {
            return nil
        }
        let expiring: [(certificate: Certificate, end: Int64)] = Self.expiring(in: pem, context)
        for endpoint in slot.endpoints where !expiring.isEmpty {
            let deadline: Deadline = Deadline(milliseconds: slot.deadlineMilliseconds)
            guard let peer = try? Connection(slot, endpoints: [endpoint]).transport.peerCertificate(deadline: deadline),
                let offered = Certificate.all(in: peer.lastOfChain, in: context).first,
                let old = expiring.first(where: { offered.renews($0.certificate, in: context) })
            else { continue }
            certificate = offered
            oldExpiry = Timestamp(seconds: old.end)
            return
        }
        return nil
    }

    /// The CA certificates of kmsd that are old enough to have been renewed, and whose renewal is not beside them.
    private static func expiring(in pem: [UInt8], _ context: LibraryContext) -> [(certificate: Certificate, end: Int64)]
    {
        let all: [Certificate] = Certificate.all(in: pem, in: context).filter { $0.subject.contains("kmsd CA ".utf8) }
        return all.compactMap { old in
            guard let end = try? old.validity(in: context).upperBound,
                end < Timestamp.now.seconds + Certificate.caRenewalPeriod,
                !all.contains(where: { $0.renews(old, in: context) })
            else { return nil }
            return (old, end)
        }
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
        guard let renewed = RenewedCA(for: slot)?.certificate,
            let text = renewed.replacingPredecessor(in: slot.tls.authorities ?? [], in: try ToolContext.get())
        else { return false }
        authorities = String(decoding: text, as: UTF8.self)
        return true
    }
}
