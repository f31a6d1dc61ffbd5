// SPDX-License-Identifier: Apache-2.0
import CommandSupport
import KMSAdmin
import KMSChains
import KMSModel
import OpenSSLCrypto

/// Whether clients get a certain chain.
package enum Served {
    case served
    /// Nothing shows what is served. The text says why.
    case unknown(String)
    case other(TLSProbe, CertificateChain)
    case handshakeFailed(TLSProbe, TLSProbe.Failure)
    /// The server has not loaded the file, although its chain may be the same. The texts are the causes.
    case notLoaded(String)
    case stopped(String)
    case unused(String)
    /// The server has yet to move from a key of its own to the file.
    case pending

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
        case .served, .unknown, .pending: nil
        case .other(let probe, let sent): "\(probe.text) still serves another chain (\(sent.summary))"
        case .handshakeFailed(let probe, let failure): "the handshake with \(probe.text) failed: \(failure.reason)"
        case .notLoaded(let cause), .stopped(let cause), .unused(let cause): cause
        }
    }
}

extension TLSProbe {
    package func isNamed(in chain: CertificateChain) -> Bool {
        serverName.map { [.dns($0)].notCovered(by: chain.names).isEmpty } == true
    }
}

extension CertificateChain {
    package var isRSA: Bool {
        (try? PublicKey(subjectPublicKeyInfo: publicKeyInfo, in: ToolContext.get()).kind().objectType) == .rsa
    }
}
