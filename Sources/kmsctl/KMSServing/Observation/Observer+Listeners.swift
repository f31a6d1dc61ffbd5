// SPDX-License-Identifier: Apache-2.0
import CommandSupport
import KMSChains
import KMSSupport
import OpenSSLCrypto

extension Observer {
    /// The `listenerLimit` of a routine run. Each handshake costs a signature.
    static var routineListenerLimit: Int { 32 }

    /// Takes turns through the site's other addresses, names and protocol versions. A failed one is repeated in each run.
    func checkOtherListeners(of site: InstalledSite, at server: any Server, into seen: inout Observation) {
        let known = record[site].failedListener
        guard seen.hasSigned, listenerLimit > 0 || known != nil, let chain = seen.installed else { return }
        let all = Self.withVersions(server.listeners(of: site, with: chain), for: chain).filter {
            $0.probe != seen.probe && !seen.otherProbes.contains($0.probe)
        }
        let control = server.target(of: site).control
        record[site].failedListener = nil
        for listener in all.filter({ $0.probe == known }) + takeTurn(among: all, of: site, at: server) {
            var fault = fault(at: listener, of: chain, control)
            // A reload can be under way.
            if fault?.isTimeout == false, listener.probe != known, host.restartSeconds > 0 {
                Gate.pause(milliseconds: 500)
                fault = self.fault(at: listener, of: chain, control)
            }
            guard let fault else { continue }
            seen.listenerFault = fault
            record[site].failedListener = listener.probe
            // Further handshakes could each wait for their deadline.
            if fault.isTimeout { listenerChecks[server.name] = listenerLimit }
            return
        }
    }

    private func takeTurn(among all: [SiteListener], of site: InstalledSite, at server: any Server) -> [SiteListener] {
        let share = max(2, listenerLimit / max(1, server.installations.count))
        let count = min(all.count, share, listenerLimit - listenerChecks[server.name, default: 0])
        guard count > 0 else { return [] }
        let start = Int((record[site].listenerTurn ?? 0) % UInt(all.count))
        record[site].listenerTurn = UInt(start + count)
        listenerChecks[server.name, default: 0] += count
        return Array((all[start...] + all[..<start]).prefix(count))
    }

    private func fault(at listener: SiteListener, of chain: CertificateChain, _ control: any ServerControl)
        -> Observation.ListenerFault?
    {
        let probe = listener.probe
        let served = Served(chain, at: probe, control)
        guard var fault = served.cause.map({ Observation.ListenerFault(cause: $0) }) else { return nil }
        switch served {
        case .other(_, let sent):
            // A site with an RSA and an EC certificate needs ciphers for only one of them.
            let mayDiffer = !listener.isExclusive || (probe.isLimitedToTLS12 && sent.isRSA != chain.isRSA)
            if sent.leaf.der == chain.leaf.der || (mayDiffer && isAccepted(sent, at: probe, like: chain)) { return nil }
        case .handshakeFailed(_, let failure):
            if failure.lacksVersion, probe.isLimitedToTLS12 { return nil }
            if probe.isLimitedToTLS12, !failure.isUnresponsive {
                var best = listener
                best.probe.isLimitedToTLS12 = false
                if let general = self.fault(at: best, of: chain, control) { return general }
                fault.isOfVersion = true
            }
            fault.isTimeout = failure.isConnected && failure.isUnresponsive
        default: break
        }
        return fault
    }

    /// Whether the site's clients accept another certificate. This machine need not know their CA.
    private func isAccepted(_ other: CertificateChain, at probe: TLSProbe, like own: CertificateChain) -> Bool {
        guard probe.isNamed(in: other), other.validity.contains(host.rules.now) else { return false }
        return host.rules.trusts(other) || (!host.rules.trusts(own) && other.isSelfSigned == own.isSelfSigned)
    }

    /// The first handshake has the best version. TLS 1.2 has other ciphers, and cannot sign with ML-DSA.
    private static func withVersions(_ listeners: [SiteListener], for chain: CertificateChain) -> [SiteListener] {
        if case .seeded? = try? PublicKey(subjectPublicKeyInfo: chain.publicKeyInfo, in: ToolContext.get()).kind() {
            return listeners
        }
        return listeners.flatMap { listener in
            var older = listener
            older.probe.isLimitedToTLS12 = true
            return [listener, older]
        }
    }

}
