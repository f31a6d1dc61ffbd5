// SPDX-License-Identifier: Apache-2.0
import CommandSupport
import FortanixAPI
import KMSAdmin
import KMSChains
import KMSRenewal
import KMSServing
import OpenSSLCrypto

extension NginxServer {
    /// Asks the running NGINX for the chain of a lost file. Its memory can have the only copy of the last certificate.
    func findSurvivor(of site: InstalledSite, _ observer: Observer, into seen: inout Observation) {
        guard case .missing? = seen.defect, site.hasCombinedFile, PrivateFile.isMissingOrEmpty(site.keyFile), isRunning,
            let slot = observer.slot(of: site), let newest = seen.keys?.newest
        else { return }
        do {
            // The handshake needs to know only the names, and the type of the key.
            let sample = try CertificateChain.placeholder(
                for: newest, names: site.hosts.compactMap(HostName.example).map(AlternativeName.dns),
                rules: observer.host.rules)
            let check = BlockCheck(
                file: site.keyFile, chain: sample, server: webServer, maxProbes: 1)
            seen.hasUnknownSurvivor = check.probes.isEmpty
            guard case .other(_, let served) = check.now(), !served.isPlaceholder, served.validity.contains(seen.now)
            else { return }
            let next = seen.newOriginal?.chain ?? seen.storedChain
            guard served.leaf.der != next?.leaf.der, let key = try key(of: served, in: slot, seen), key.canSign,
                let reference = try slot.kms().view(key).reference()
            else { return }
            seen.survivor = (served, reference)
        } catch {
            seen.kms = .unavailable(CommandFailure(error))
        }
    }

    /// Returns nil for another site's certificate, which NGINX sends until it has loaded a new block.
    private func key(of chain: CertificateChain, in slot: SlotView, _ seen: Observation) throws -> Sobject? {
        let kms = try slot.kms()
        if let name = seen.keyName, let version = try kms.version(ofKey: name, for: chain) { return version }
        // The site can have moved to a key with another name.
        guard chain.fingerprint == seen.attempts.certificate else { return nil }
        return try kms.inventory().first(where: chain.isFor)
    }
}
