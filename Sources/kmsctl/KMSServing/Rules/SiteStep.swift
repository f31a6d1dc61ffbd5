// SPDX-License-Identifier: Apache-2.0
import FortanixAPI
import KMSChains
import KMSRenewal
import OpenSSLCrypto

/// What `kmsctl nginx sync` does about a site.
package enum SiteStep: String, Codable {
    /// Makes an earlier or the installed chain current in the store again.
    case restore
    /// The step of this server's renewer.
    case renew
    /// Writes key reference and chain, and reloads the server.
    case deploy
    /// Deploys a new certificate from the file that the site had before its adoption.
    case deployOriginal = "deploy-original"
    /// Writes the key reference for the installed chain again, and reloads the server.
    case redeploy
    /// Writes the key reference for the operator's certificate, and reloads the server.
    case writeReference = "write-reference"

    /// What it does, for a plan.
    package var action: String {
        switch self {
        case .restore: "restore a valid certificate to the chain file"
        case .renew: "renew the certificate"
        case .deploy: "deploy the stored chain"
        case .deployOriginal: "deploy the certificate in the original file"
        case .redeploy: "deploy the installed chain again"
        case .writeReference: "write and load the key reference"
        }
    }

    package var changesStore: Bool { self == .restore || self == .renew }
}

extension Observation {
    /// The steps in their order. The second one is worth taking even if the first fails.
    package func steps(for site: InstalledSite) -> [SiteStep] {
        guard site.isManaged, case .ownFiles = use else { return [] }
        if case .adopted(isVerified: false) = site.origin { return [] }
        if case .unrecorded = site.origin, site.hasCombinedFile || defect == nil { return [] }
        if case .unusable? = defect { return [] }
        if case .unavailable = kms { return [] }
        if survivor != nil { return [.redeploy] }
        if newOriginal != nil, !site.isSelfRenewed { return [.deployOriginal] }
        let first = site.isSelfRenewed ? storeStep : nil
        let second = site.hasCombinedFile ? deploymentStep(for: site) : referenceStep
        return [first, second].compactMap(\.self)
    }

    private var storeStep: SiteStep? {
        if case .unusable = stored { return nil }
        if newOriginal != nil { return .restore }
        guard let facts = renewalFacts else { return nil }
        if storedChain == nil || facts.renewalTime == nil, restorableChain != nil { return .restore }
        return RenewalNeed.of(facts).isOrder ? .renew : nil
    }

    /// A chain that saves an order: a new original, or an earlier one after the KMS was restored or the chain file lost.
    var restorableChain: CertificateChain? {
        if let newOriginal { return newOriginal.chain }
        let needed = (storedChain ?? installed)?.names ?? []
        return ([installed].compactMap(\.self) + history).first { chain in
            let hasNewestKey = keys.map { $0.newest == chain.publicKeyInfo } ?? true
            // An older key may be the one that a rotation was meant to end, unless it is served anyway.
            return isUsable(chain) && (hasNewestKey || chain.der == installed?.der)
                && needed.notCovered(by: chain.names).isEmpty && !downgrades.contains(chain.fingerprint)
        }
    }

    private func isUsable(_ chain: CertificateChain) -> Bool {
        chain.validity.contains(now) && !isRevoked(chain) && canSign(for: chain)
    }

    /// Whether the stored chain is neither the installed one nor a newer one for its names.
    var hasOlderStoredChain: Bool {
        guard let storedChain, let installed else { return false }
        return storedChain.leaf.der != installed.leaf.der && !isSuccessor(storedChain, of: installed)
    }

    /// The stored chain, unless the site has a better one from its original file, or the chain is another site's.
    func followedChain(of site: InstalledSite) -> CertificateChain? {
        // A placeholder only lets a server start. A container's own one may have no key, and then passes no health check.
        if let chain = storedChain, chain.isPlaceholder {
            return installed == nil && placeholderKey != chain.publicKeyInfo ? chain : nil
        }
        guard let chain = storedChain, site.followsOnlyNewerChains || chain.standing == .snapshot else {
            return storedChain
        }
        guard let installed else {
            let hasOwnNames = site.hosts.isEmpty || chain.names.overlap(site.hosts.map(AlternativeName.dns))
            return hasOwnNames || site.needsStoredChain ? chain : nil
        }
        let isNeeded = !isUsable(installed) && isUsable(chain) && chain.names.overlap(installed.names)
        return !hasOlderStoredChain || isChosen(chain, over: installed) || isNeeded ? chain : nil
    }

    /// Whether a chain that was issued earlier has replaced the installed one on purpose. An old file has not.
    private func isChosen(_ chain: CertificateChain, over installed: CertificateChain) -> Bool {
        let isOperatorsChoice = chain.notes.isRestored == true || chain.allowsDowngrade(from: installed)
        return wasStored(installed) && (isOperatorsChoice || chain.improves(installed, newestKey: keys?.newest))
    }

    private func deploymentStep(for site: InstalledSite) -> SiteStep? {
        guard let chain = followedChain(of: site) else { return site.followsOnlyNewerChains ? referenceRepair : nil }
        if defect != nil { return .deploy }
        guard chain.der == installed?.der else { return isRevoked(chain) ? nil : .deploy }
        guard isUsable(chain) else { return nil }
        if case .stopped = served { return nil }
        return needsRewrite || served.cause != nil ? .deploy : nil
    }

    /// The step for a combined file whose chain is in no store.
    private var referenceRepair: SiteStep? {
        guard let installed, isUsable(installed) else { return nil }
        if case .stopped = served, defect == nil { return nil }
        return defect != nil || needsRewrite || served.cause != nil ? .redeploy : nil
    }

    /// The chain that an adoption has stored is never the successor of a certificate that is just as old.
    private func isSuccessor(_ chain: CertificateChain, of installed: CertificateChain) -> Bool {
        chain.isNewer(than: installed) || (chain.supersedes(installed) && (record == nil || wasStored(installed)))
    }

    /// The step for a site whose key reference has a file of its own.
    private var referenceStep: SiteStep? {
        guard let installed else { return nil }
        guard canSign(for: installed) else { return nil }
        // Only the KMS knows whether it has the certificate's key.
        if case .keyMismatch? = defect, keys == nil { return nil }
        if case .notLoaded = served { return .writeReference }
        return defect == nil ? nil : .writeReference
    }
}

extension CertificateChain {
    /// An older stored chain must not replace a certificate that the operator has installed by hand since.
    package func supersedes(_ installed: CertificateChain) -> Bool {
        guard leaf.der != installed.leaf.der else { return false }
        // Clients accept no certificate without a name.
        if installed.names.isEmpty, !names.isEmpty { return publicKeyInfo == installed.publicKeyInfo }
        let isNewer = (validity.lowerBound, expiry) >= (installed.validity.lowerBound, installed.expiry)
        return isNewer && names.overlap(installed.names)
    }

    /// Whether an operator has allowed a downgrade since `old` was issued. The CA's clock can differ from the operator's.
    package func allowsDowngrade(from old: CertificateChain) -> Bool {
        notes.downgradeAllowedAt ?? .min >= old.validity.lowerBound - 3_600
    }

    /// Whether this chain is worth installing even if it was issued before the other one.
    package func improves(_ other: CertificateChain, newestKey: [UInt8]?) -> Bool {
        expiry > other.expiry || (publicKeyInfo != other.publicKeyInfo && publicKeyInfo == newestKey)
    }

    /// Like `supersedes`, but the same dates are not enough.
    package func isNewer(than other: CertificateChain) -> Bool { supersedes(other) && validity != other.validity }
}
