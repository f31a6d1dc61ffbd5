// SPDX-License-Identifier: Apache-2.0
import FortanixAPI
import KMSChains
import KMSFleet
import KMSModel

extension KeyManager {
    /// The site with the chain that the KMS has now.
    package func current(_ site: StoredSite) throws -> StoredSite {
        forgetResponses()
        if let stored = try chainFolder?.site(ofKey: site.key) {
            return StoredSite(key: stored.key, groupID: site.groupID, chain: stored.chain, storedAt: stored.storedAt)
        }
        let chain = try ChainStore(file: nil).current(site.key, self)
        // A KMS with one object for each chain shows its time only there.
        let object = hasPagedInventory ? try existing(certificateName(ofKey: site.key)) : nil
        return StoredSite(key: site.key, groupID: site.groupID, chain: chain, storedAt: object?.createdAt?.seconds)
    }

    /// Stores a site's current chain again with a changed record, and returns whether that differed.
    @discardableResult
    package func updateRecord(ofKey name: String, _ change: (inout SiteRecord, CertificateChain) -> Void) throws -> Bool
    {
        forgetResponses()
        var chain = try ChainStore(file: nil).current(name, self)
        let old = chain.notes.site ?? SiteRecord(.manual)
        var record = old
        change(&record, chain)
        guard record != old else { return false }
        chain.notes.site = record
        try ChainStore(file: nil).write(chain, name: name, key: version(ofKey: name, for: chain) ?? key(name), self)
        return true
    }
}
