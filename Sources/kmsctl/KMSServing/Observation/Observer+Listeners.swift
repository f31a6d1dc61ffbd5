// SPDX-License-Identifier: Apache-2.0
import CommandSupport
import KMSChains
import KMSSupport
import OpenSSLCrypto

extension Observer {
    /// The handshakes of one run at other listeners than each site's first. Each costs a signature.
    static var maxSpareHandshakes: Int { 32 }

    /// Takes turns through the site's other addresses, names and protocol versions. A failed one is repeated in each run.
    func checkOtherListeners(of site: InstalledSite, at server: any Server, into seen: inout Observation) {
        let known = record[site].failedListener
        guard seen.hasSigned, spareHandshakes > 0 || known != nil, let chain = seen.installed else { return }
        let all = Self.withVersions(server.listeners(of: site, with: chain), for: chain).filter {
            $0.probe != seen.probe
        }
        let control = server.target(of: site).control
        record[site].failedListener = nil
        for listener in all.filter({ $0.probe == known }) + takeTurn(among: all, of: site) {
            var fault = Self.fault(at: listener, of: chain, control, now: seen.now)
            // A reload can be under way.
            if fault?.isUnresponsive == false, listener.probe != known, host.restartSeconds > 0 {
                Gate.pause(milliseconds: 500)
                fault = Self.fault(at: listener, of: chain, control, now: seen.now)
            }
            guard let fault else { continue }
            seen.listenerFault = (listener.probe, fault.cause)
            record[site].failedListener = listener.probe
            // Further handshakes could each wait for their deadline.
            if fault.isUnresponsive { spareHandshakes = 0 }
            return
        }
    }

    private func takeTurn(among all: [SiteListener], of site: InstalledSite) -> [SiteListener] {
        let share = max(2, Self.maxSpareHandshakes / max(1, siteCount))
        let count = min(all.count, share, spareHandshakes)
        guard count > 0 else { return [] }
        let start = Int((record[site].listenerTurn ?? 0) % UInt(all.count))
        record[site].listenerTurn = UInt(start + count)
        spareHandshakes -= count
        return Array((all[start...] + all[..<start]).prefix(count))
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

    private static func fault(
        at listener: SiteListener, of chain: CertificateChain, _ control: any ServerControl, now: Int64
    )
        -> (cause: String, isUnresponsive: Bool)?
    {
        let served = Served(chain, at: listener.probe, control)
        var isUnresponsive = false
        switch served {
        case .other(_, let sent):
            // A site with an RSA and an EC certificate needs ciphers for only one of them.
            let isOtherKeyType = listener.probe.isLimitedToTLS12 && sent.isRSA != chain.isRSA
            let isValid = listener.probe.isNamed(in: sent) && sent.validity.contains(now)
            if sent.leaf.der == chain.leaf.der || (isValid && (isOtherKeyType || !listener.isExclusive)) { return nil }
        case .handshakeFailed(_, let failure):
            if failure.lacksVersion, listener.probe.isLimitedToTLS12 { return nil }
            isUnresponsive = failure.isConnected && failure.isUnresponsive
        default: break
        }
        return served.cause.map { ($0, isUnresponsive) }
    }
}
