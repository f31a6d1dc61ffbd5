// SPDX-License-Identifier: Apache-2.0
import CommandSupport
import FortanixAPI
import KMSChains
import KMSFleet
import KMSModel

/// DSM has no reports, and a web server's app cannot read them. A chain's notes then decide alone.
extension KeyManager {
    package func currentCertificate(ofKey key: String, stored chain: CertificateChain) -> CurrentCertificate {
        var current = CurrentCertificate(stored: FleetInventory.Chain(chain, storedAt: 0))
        guard chain.isReplaceableByServers else { return current }
        for serving in (try? servings(ofKey: key)) ?? [] { current.add(serving.site, ofServer: serving.server) }
        return current
    }

    /// The site with the renewal that its server reports, if that has changed since the record was stored.
    package func corrected(_ site: StoredSite) -> StoredSite {
        guard let renewal = currentCertificate(ofKey: site.key, stored: site.chain).renewal else { return site }
        var chain = site.chain
        chain.notes.site?.renewal = renewal
        return StoredSite(key: site.key, groupID: site.groupID, chain: chain, storedAt: site.storedAt)
    }

    /// When the current certificate of each public key expires, by the key's SHA-256.
    package func certificateExpiries(among objects: [Sobject]) -> [String: Int64] {
        let certificates = objects.filter { $0.isUsable && $0.objType == .certificate }
        let hasSites = certificates.contains { $0.customMetadata?[ChainMetadata.notes] != nil }
        let table = hasSites ? try? fleet(ofGroup: nil) : nil
        let sites = Dictionary((table?.sites ?? []).map { (certificateName(ofKey: $0.key), $0) }) { first, _ in first }
        let chainNames = Set(objects.filter(\.isPrivateKey).map { certificateName(ofKey: $0.name ?? "") })
        var expiries: [String: Int64] = [:]
        var ofOwnChains: [String: Int64] = [:]
        for object in certificates {
            let standing = object.chainStanding
            guard standing != .replaced else { continue }
            var isOutdated = standing == .snapshot
            if let site = sites[object.name] { isOutdated = site.is_chain_outdated == true }
            guard !isOutdated, let chain = try? CertificateChain(value: object.value, metadata: nil),
                !chain.isPlaceholder
            else { continue }
            expiries.merge([chain.publicKeyDigest: chain.expiry], uniquingKeysWith: max)
            if chainNames.contains(object.name) { ofOwnChains[chain.publicKeyDigest] = chain.expiry }
        }
        // No server follows a certificate with another name.
        expiries.merge(ofOwnChains) { _, own in own }
        for site in sites.values {
            if let key = site.served_public_key { expiries[key] = site.effective_not_after }
        }
        return expiries
    }
}

extension Sobject {
    package var chainStanding: ChainStanding { ChainStanding(notes: customMetadata?[ChainMetadata.notes]) }
}

extension CertificateChain {
    /// Whether the site's web servers can get certificates without the KMS.
    package var isReplaceableByServers: Bool { [.server, .manual].contains(notes.site?.renewal) }
}

extension CommandFailure {
    /// The error for a reader that asks for the current certificate, and would get an outdated one.
    package static func outdatedChain(ofKey key: String, server: String?) -> CommandFailure {
        CommandFailure(
            .data,
            "the web server \(server ?? "that adopted the site") gets the certificates of \"\(key)\" without the KMS, so the stored chain is not the current one",
            remedy:
                "On that server, `kmsctl cert export --site NAME` prints the current chain. Give another service a certificate of its own: see nginx.md."
        )
    }
}
