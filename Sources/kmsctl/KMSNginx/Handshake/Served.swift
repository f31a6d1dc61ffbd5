// SPDX-License-Identifier: Apache-2.0
import CommandSupport
import KMSAdmin
import KMSChains
import OpenSSLCrypto

/// Whether clients get a certain chain.
package enum Served {
    case served
    /// Nothing shows what is served. The text says why.
    case unknown(String)
    case other(TLSProbe, CertificateChain)
    case handshakeFailed(TLSProbe, TLSProbe.Failure)
    /// The chain is right, but NGINX has not loaded the key reference.
    case notLoaded
    case reloadRejected, stopped, unused

    /// Makes a handshake, and compares the chain. Every command uses this check.
    package init(_ chain: CertificateChain, at probe: TLSProbe, _ control: any ServerControl) {
        do {
            let sent = try control.certificates(at: probe, like: chain.leaf)
            if chain.isSent(as: sent) {
                self = .served
            } else {
                self = .other(probe, (try? CertificateChain(sent[0], candidates: sent)) ?? chain)
            }
        } catch {
            self = .handshakeFailed(probe, error)
        }
    }

    /// Why the chain is not served; nil unless that is known.
    package var cause: String? {
        switch self {
        case .served, .unknown: nil
        case .other(let probe, let sent): "\(probe.text) still serves another chain (\(sent.summary))"
        case .handshakeFailed(let probe, let failure): "the handshake with \(probe.text) failed: \(failure.reason)"
        case .notLoaded: "NGINX has not loaded the key reference or URI"
        case .reloadRejected: "NGINX did not reload"
        case .stopped: "NGINX is not running"
        case .unused: "no server block uses it"
        }
    }
}
