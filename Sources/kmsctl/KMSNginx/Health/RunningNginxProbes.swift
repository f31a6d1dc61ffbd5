// SPDX-License-Identifier: Apache-2.0
import KMSChains
import KMSFleet
import KMSServing
import OpenSSLCrypto

extension NginxFacts {
    /// Each handshake costs a signature.
    private static var maxHandshakes: Int { 32 }

    /// Finds what a missing or a failed reload has left.
    mutating func probeReload(of sites: [SiteStatus], _ inventory: Inventory) {
        let configuration = inventory.uses.configuration
        guard let loaded = LoadedState(configuration) else { return }
        takenAddresses = ListeningSockets(configuration)?.takenAddresses ?? []
        unloadedFile = configuration.paths.first(where: loaded.hasNewContent)
        // A site with a key in the KMS has its own handshake.
        let renewed = sites.filter { !$0.site.usesKMS && loaded.hasChanged($0.site.certificateFile) }
        for status in renewed.prefix(Self.maxHandshakes) {
            guard let chain = status.observation.installed,
                let probe = inventory.uses.sites(using: status.site.certificateFile).first?.probe(for: chain),
                case .other(_, let sent) = Served(chain, at: probe, inventory.nginx.control)
            else { continue }
            unloadedCertificates.append((status.site.title, sent.validity))
        }
    }

    /// Makes handshakes at the addresses with a site's port on which only other blocks listen.
    mutating func probeOtherAddresses(of sites: [SiteStatus], _ inventory: Inventory) {
        let control = inventory.nginx.control
        var others: [(site: String, chain: CertificateChain, address: String, probe: TLSProbe)] = []
        for status in sites where !status.isBroken {
            guard let chain = status.observation.installed else { continue }
            for block in inventory.uses.sites(using: status.site.certificateFile) {
                let title = block.names.first?.text ?? status.site.title
                others += block.probesOfOtherBlocks(for: chain).map { (title, chain, $0.address, $0.probe) }
            }
        }
        for (site, chain, address, probe) in others.prefix(Self.maxHandshakes) {
            switch Served(chain, at: probe, control) {
            case .served: continue
            case .other(_, let sent) where probe.isNamed(in: sent): continue
            case .handshakeFailed(_, let failure) where failure.isUnresponsive: return
            default: missedAddresses.append((site, address))
            }
        }
    }
}
