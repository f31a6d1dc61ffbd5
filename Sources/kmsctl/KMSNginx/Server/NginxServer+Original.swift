// SPDX-License-Identifier: Apache-2.0
import CommandSupport
import KMSAdmin
import KMSChains
import KMSRenewal
import KMSServing
import OpenSSLCrypto

extension NginxServer {
    /// Compares the certificate files that the site had before its adoption with what it has now.
    package func original(of site: InstalledSite, _ seen: Observation, _ observer: Observer) -> Observation.Original {

        var files: Set<String> = []
        // The last edit of a file has the latest digest.
        for edit in site.originalEdits.reversed() where files.insert(edit.source).inserted {
            guard PrivateFile.exists(edit.source), !nginx.owns(edit.source) else { continue }
            let isKnown =
                edit.certificateDigest != nil && SiteList.Edit.digest(ofFile: edit.source) == edit.certificateDigest
            let replacesLostFile = seen.installed == nil && !site.isSelfRenewed && !site.needsStoredChain
            guard !isKnown || replacesLostFile else { continue }
            let found = judge(edit, of: site, seen, observer)
            if case .unchanged = found { continue }
            if case .new = found { return found }
            if !isKnown { return found }
        }
        return .unchanged
    }

    private func judge(_ edit: SiteList.Edit, of site: InstalledSite, _ seen: Observation, _ observer: Observer)
        -> Observation.Original
    {
        let file = edit.source
        let chain: CertificateChain
        do {
            // Blocks can have had one certificate in several files, such as cert.pem and fullchain.pem.
            let own = try observer.chain(in: file)
            let all = site.originalEdits.map(\.source).unique.compactMap { try? observer.chain(in: $0) }
            let first = all.first { $0.leaf.der == own.leaf.der } ?? own
            chain = Replacement(of: nil, by: try first.merging(all), rules: observer.host.rules).chain
        } catch {
            return .unusable(CommandFailure(.data, CommandFailure(error).message, remedy: "Repair it, or delete it."))
        }
        let isAdoptedKey = (try? chain.publicKeyInfo.sha256) == site.entry?.publicKey
        // A key that a rotation has replaced does not come back.
        let newestKey = site.hasCombinedFile ? seen.keys?.newest : nil
        let hasCurrentKey = [seen.installed?.publicKeyInfo, newestKey].contains(chain.publicKeyInfo)
        guard hasCurrentKey || (isAdoptedKey && seen.installed == nil) else {
            let isNewer = seen.installed.map(chain.supersedes) == true
            guard !isAdoptedKey || isNewer else { return .unchanged }
            // The client that wrote it now renews it for that program.
            if site.renewedBy.hasTakenOver, !originalUsers.users(of: file).isEmpty { return .unchanged }
            let hasOwnNames = seen.installed?.names.overlap(chain.names) ?? true
            let hasKeyFile = site.entry?.originalKeys.contains(chain.publicKeyInfo) == true
            return .otherKey(file: file, isComplete: hasOwnNames && hasKeyFile)
        }
        guard chain.der != seen.installed?.der, !isOutdated(chain, of: site, seen, observer) else { return .unchanged }
        let replacement = Replacement(of: seen.installed, by: chain, rules: observer.host.rules)
        guard seen.installed != nil, let problem = replacement.flaw ?? replacement.downgrade else {
            return .new(chain, file: file)
        }
        return .unusable(CommandFailure(.data, "\(file) was not deployed: \(problem.message)", remedy: problem.remedy))
    }

    /// The store takes precedence if it has a newer chain, or has moved on from this one.
    private func isOutdated(
        _ chain: CertificateChain, of site: InstalledSite, _ seen: Observation, _ observer: Observer
    ) -> Bool {
        guard let stored = seen.storedChain else { return false }
        if stored.leaf.der == chain.leaf.der { return site.isSelfRenewed }
        if stored.isNewer(than: chain) { return true }
        guard let slot = observer.slot(of: site), let key = site.key, let store = site.store else { return false }
        // Without the history, a deployment could undo a rollback. The next run tries again.
        guard let history = try? store.history(key, slot.kms()) else { return true }
        return history.contains { $0.leaf.der == chain.leaf.der }
    }
}

extension SiteList.Entry {
    /// The public key in each original key file. It is nil for a file that is missing or encrypted.
    package var originalKeys: [[UInt8]?] {
        edits.filter(\.isOfKey).map(\.source).unique.map { try? KeySurvey.key(in: $0, passwordFile: nil)?.publicKey }
    }
}
