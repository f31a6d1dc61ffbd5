// SPDX-License-Identifier: Apache-2.0
import FortanixAPI
import KMSChains
import KMSFleet
import KMSModel

extension KeyManager {
    /// When the last active certificate of each public key expires.
    ///
    /// A placeholder is no certificate. If servers have replaced a stored chain, their reports take precedence.
    package func certificateExpiries(among objects: [Sobject]) -> [[UInt8]: Int64] {
        let chains: [(name: String?, chain: CertificateChain)] = objects.compactMap { object in
            guard object.isUsable, object.objType == .certificate else { return nil }
            // The notes are bound to the whole chain, which takes longer to read.
            let metadata = object.customMetadata?[ChainMetadata.notes] == nil ? nil : object.customMetadata
            let chain =
                (try? CertificateChain(value: object.value, metadata: metadata))
                ?? (try? CertificateChain(value: object.value, metadata: nil))
            return chain.flatMap { $0.isPlaceholder ? nil : (object.name, $0) }
        }
        let mayBeOutdated: Bool = chains.contains { [.server, .manual].contains($0.chain.notes.site?.renewal) }
        // DSM has no reports, and a web server's app cannot read them.
        let sites: [FleetTable.Site] = mayBeOutdated ? (try? fleet(ofGroup: nil))?.sites ?? [] : []
        let reported: [String?: Int64?] = Dictionary(
            sites.map { (certificateName(ofKey: $0.key), $0.effective_not_after) }
        ) { first, _ in first }
        var expiries: [[UInt8]: Int64] = [:]
        for (name, chain) in chains {
            let stored: Int64? = chain.notes.site?.renewal == .server ? nil : chain.expiry
            guard let expiry = reported[name] ?? stored else { continue }
            expiries[chain.publicKeyInfo] = max(expiry, expiries[chain.publicKeyInfo] ?? expiry)
        }
        return expiries
    }
}
