// SPDX-License-Identifier: Apache-2.0
import KMSAdmin
import KMSChains
import KMSServing
import OpenSSLCrypto

/// What one handshake at a service's listener has shown.
struct ListenerCheck {
    let listener: ServiceListener
    private(set) var served: Served = .served
    private(set) var signer: Signer = .unknown
    private(set) var sendsOnlyLeaf: Bool = false

    var probe: TLSProbe { listener.probe }
    var address: String { probe.address.text }
    var hasChain: Bool { if case .served = served { true } else { false } }
    var isProven: Bool { hasChain && signer == .kms }
    var usesKeyFile: Bool { hasChain && signer == .keyFile }
    var isStopped: Bool { if case .handshakeFailed(_, let failure) = served { !failure.isConnected } else { false } }

    init(_ listener: ServiceListener, for chain: CertificateChain, _ control: any ProgramControl) {
        self.listener = listener
        do {
            let (sent, signer) = try control.handshake(at: probe, like: chain.leaf)
            self.signer = signer
            guard !chain.isSent(as: sent), let leaf = sent.first else { return }
            sendsOnlyLeaf = sent.map(\.der) == [chain.leaf.der]
            if !sendsOnlyLeaf { served = .other(probe, (try? CertificateChain(leaf, candidates: sent)) ?? chain) }
        } catch {
            served = .handshakeFailed(probe, error)
        }
    }

    /// Whether another site has become the default for clients that send no name. That is the operator's choice.
    func isOtherDefault(than chain: CertificateChain, of service: Service) -> Bool {
        guard probe.serverName == nil, probe != service.probe, case .other(_, let sent) = served else { return false }
        return !sent.names.overlap(chain.names)
    }
}
