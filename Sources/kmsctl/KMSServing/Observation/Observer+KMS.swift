// SPDX-License-Identifier: Apache-2.0
import CommandSupport
import FortanixAPI
import FoundationEssentials
import KMSAdmin
import KMSChains
import KMSFleet
import KMSRenewal
import KMSSupport
import OpenSSLCrypto

extension Observer {
    func readStoreAndKMS(of site: inout InstalledSite, _ depth: Depth, into seen: inout Observation) {
        if site.followsURL {
            if depth == .full { seen.stored = publishedChain(of: site) }
        } else if let file = site.store?.chainFile {
            seen.stored = storedChain(in: file, of: site, installed: seen.installed)
        }
        seen.keyName = seen.storedChain?.keyName ?? site.key
        guard let slot = slot(of: site), let key = seen.keyName else { return }
        do {
            guard try slot.isListed() || depth == .full else { return }
            let newest = try slot.object(key)
            if let store = site.store, store.chainFile == nil {
                seen.stored = try newest == nil ? .nothing : storedChain(of: key, in: slot, installed: seen.installed)
            }
            if case .nothing = seen.stored, let name = try slot.kms().certificateName(ofKey: key), name != key,
                try slot.object(name)?.enabled == false
            {
                seen.disabledChain = name
            }
            try readKeys(of: site, key, newest: newest, in: slot, into: &seen)
            try readRenewer(of: &site, group: newest?.groupID, in: slot, into: &seen)
            if depth == .full { try compareReference(of: site, seen.installedKeyName ?? key, in: slot, into: &seen) }
        } catch {
            slot.notice(CommandFailure(error))
            var failure = CommandFailure(error)
            if site.slot ?? host.firstSlot == host.firstSlot || host.firstSlot == nil,
                failure.code == .unauthenticated || hasLostSettings,
                let command = machine.servers.compactMap(\.connectCommand).first
            {
                failure.remedy = ModuleSettings.repairRemedy(with: command, isRefused: !hasLostSettings)
            }
            if failure.code == .unreachable, failure.remedy == nil {
                failure.remedy = "Start the KMS. If it runs, `kmsctl doctor` finds the obstacle."
            }
            seen.kms = .unavailable(failure)
        }
    }

    /// Looks for the reason why a site that kmsctl does not manage would fail. The server may use another credential or token.
    func readForeignKey(of site: inout InstalledSite, _ depth: Depth, into seen: inout Observation) {
        // The slot's own probe reports a KMS that fails.
        guard let chain = seen.installed, let slot = slot(of: site), let isListed = try? slot.isListed(),
            isListed || depth == .full
        else { return }
        let name = site.key ?? site.foreignKey?.label ?? ""
        guard
            case .success(let (named, version)) = Result(catching: {
                (name.isEmpty ? nil : try slot.object(name), try slot.version(of: name, for: chain))
            })
        else { return }
        if let version, !version.canSign {
            site.key = (try? slot.kms().name(of: version)) ?? name
            seen.kms = .shows(KeyVersions(canSign: [chain.publicKeyInfo: false]))
        } else if version == nil, named != nil, depth == .full {
            seen.defect = .keyMismatch
        }
    }

    /// A joined site's file is usually named after its key. Otherwise its server names show which stored site it means.
    func withKeyOfMissingFile(_ site: InstalledSite) -> InstalledSite {
        guard site.isJoined, KeyFileKind.referenceURI(inFile: site.keyFile) == nil,
            let slot = slot(of: site),
            (try? slot.isListed()) == true
        else { return site }
        let hosts = site.hosts.map(AlternativeName.dns)
        let namesake = try? slot.chain(of: site.name, installed: nil)
        guard namesake?.names.overlap(hosts) != true, let stored = try? slot.contents().sites else { return site }
        // An adoption adds a suffix to a name that is taken.
        let suffixed = stored.filter { $0.key.count == site.name.count + 9 && $0.key.hasPrefix(site.name + "-") }
        let candidates = (suffixed.isEmpty ? stored : suffixed).filter { $0.chain.names.overlap(hosts) }
        var site = site
        if candidates.count == 1 { site.key = candidates.first?.key }
        return site
    }

    private func readRenewer(
        of site: inout InstalledSite, group: String?, in slot: SlotView, into seen: inout Observation
    )
        throws
    {
        guard var record = seen.record, !site.isFollower else { return }
        // A renewer that publishes its chains has no record in the KMS.
        if site.followsURL, record.renewal == .renewer { return }
        if let name = site.adoptedBy, name == record.adoptedBy {
            record.renewal = record.renewal.corrected(isSelfRenewed: site.isSelfRenewed)
        }
        var renewer: RenewerRecord?
        do {
            if record.renewal == .renewer { renewer = try slot.renewers()[group] }
        } catch let failure as CommandFailure where !failure.endsRun {
            // A policy can name single keys.
            if record.usesHTTPChallenge { seen.challengeGap = failure }
        }
        site.renewedBy = RenewedBy(local: site.renewedBy, record: record, renewer: renewer)

    }

    private func publishedChain(of site: InstalledSite) -> Observation.Stored {
        do {
            return try site.store?.readFile().map { .chain(asServed($0)) } ?? .nothing
        } catch {
            return .unusable(CommandFailure(error))
        }
    }

    private func storedChain(in file: String, of site: InstalledSite, installed: CertificateChain?)
        -> Observation.Stored
    {
        guard !PrivateFile.isMissingOrEmpty(file) else { return .nothing }
        if let same = installed?.asContent(ofChainFile: file) { return .chain(same) }
        do {
            let chain = try chain(in: file)
            let ownNames = site.hosts.map(AlternativeName.dns) + (installed?.names ?? [])
            // A renewal would take its names from this chain.
            if site.isSelfRenewed, chain.publicKeyInfo != installed?.publicKeyInfo, !chain.names.overlap(ownNames) {
                throw CommandFailure(.data, "\(file) has another site's certificate, for \(chain.names.text)")
            }
            return .chain(asServed(chain))
        } catch {
            var failure = CommandFailure(error)
            if site.isSelfRenewed { failure.remedy = "Move it away. `kmsctl nginx sync` then writes it again." }
            return .unusable(failure)
        }
    }

    private func storedChain(of key: String, in slot: SlotView, installed: CertificateChain?) throws
        -> Observation.Stored
    {
        do {
            guard let chain = try slot.chain(of: key, installed: installed) else { return .nothing }
            // A standby can be an outdated copy.
            if try slot.kms().isAtFallbackNode, let installed, installed.expiry > chain.expiry { return .unknown }
            return .chain(chain.der == installed?.der ? chain : asServed(chain))
        } catch let failure as CommandFailure where !failure.endsRun {
            return .unusable(failure)
        }
    }

    /// A deployment leaves out an expired cross-certificate.
    private func asServed(_ chain: CertificateChain) -> CertificateChain {
        var served = Replacement(of: nil, by: chain, rules: host.rules.forClient(chain.isOnlyForClients)).chain
        served.notes = chain.notes
        return served
    }

    private func readKeys(
        of site: InstalledSite, _ name: String, newest: Sobject?, in slot: SlotView, into seen: inout Observation
    ) throws {
        var keys = KeyVersions()
        let current = seen.storedChain ?? seen.installed
        if let newest {
            // Normalizing a public key is slow, and seldom changes it.
            let isCurrent = newest.pubKey.map(Array.init) == current?.publicKeyInfo
            keys.newest = isCurrent ? current?.publicKeyInfo : newest.publicKeyInfo
            keys.canSign[keys.newest ?? []] = newest.canSign
            keys.expiries[keys.newest ?? []] = try slot.kms().expiry(of: newest)
        }
        for case let chain? in [seen.installed, seen.storedChain] where keys.canSign[chain.publicKeyInfo] == nil {
            guard let version = try slot.version(of: name, for: chain) else { continue }
            keys.canSign[chain.publicKeyInfo] = version.canSign
            keys.expiries[chain.publicKeyInfo] = try slot.kms().expiry(of: version)
        }
        if let installed = seen.installed {
            let isFound: Bool = keys.canSign[installed.publicKeyInfo] != nil
            let former = try isFound ? nil : formerKey(of: site, installed, besides: name, seen, in: slot)
            if let former { keys.canSign[installed.publicKeyInfo] = former.canSign }
            seen.installedKeyName = isFound ? try ownName(of: installed, name, keys, in: slot) : former?.name
        }
        let mayBeRollback = site.followsOnlyNewerChains && seen.hasOlderStoredChain
        if newest != nil, seen.storedChain != nil, current?.publicKeyInfo != keys.newest || mayBeRollback {
            seen.history = try site.store?.history(name, slot.kms()) ?? []
            let worse = seen.history.filter {
                Replacement(of: seen.installed, by: $0, rules: host.rules.forClient(site.isClient)).downgrade != nil
            }
            seen.downgrades = Set(worse.map(\.fingerprint))
        }
        // A key that a standby lacks is not lost, so nothing may return to an older one.
        if try slot.kms().isAtFallbackNode, let installed = seen.installed, keys.canSign[installed.publicKeyInfo] == nil
        {
            throw CommandFailure(
                .notFound, "the first KMS endpoint is unreachable, and the standby lacks the key \"\(name)\"",
                remedy: "Start the first KMS, or refresh the standby.")
        }
        seen.kms = .shows(keys)
    }

    /// A listing finds a key by its public key, whatever its name is.
    private func ownName(of chain: CertificateChain, _ name: String, _ keys: KeyVersions, in slot: SlotView) throws
        -> String
    {
        guard chain.publicKeyInfo != keys.newest, try slot.isListed() else { return name }
        return try slot.version(of: name, for: chain).map(slot.kms().name(of:)) ?? name
    }

    /// While a site moves to a key with another name, its installed chain is still for the old one.
    private func formerKey(
        of site: InstalledSite, _ chain: CertificateChain, besides name: String, _ seen: Observation, in slot: SlotView
    ) throws -> (name: String, canSign: Bool)? {
        let referenced = KeyFileKind.referenceURI(inFile: site.keyFile).flatMap {
            ReferenceURI($0).keyName(expected: site.key)
        }
        let names: [String] = [seen.storedChain?.keyName(of: chain), site.key, referenced].compactMap(\.self)
        for other in names.unique where other != name {
            do {
                if let version = try slot.version(of: other, for: chain) { return (other, version.canSign) }
            } catch let failure as CommandFailure where !failure.endsRun {
                // The policy may no longer cover the old key.
            }
        }
        return nil
    }

    /// A migration or a rotation can change the name by which the reference finds its key.
    private func compareReference(
        of site: InstalledSite, _ name: String, in slot: SlotView, into seen: inout Observation
    ) throws {
        guard let installed = seen.installed, let version = try slot.version(of: name, for: installed) else { return }
        do { seen.isInFallback = try slot.fallback?.check(installed, ofKey: name) == true } catch {
            seen.fallbackGap = CommandFailure(error)
        }
        // The next certificate brings a new reference anyway.
        guard site.hasCombinedFile, !seen.hasUncertifiedKey, let reference = try slot.kms().view(version).reference()
        else { return }
        if (try? GivenFile(path: site.keyFile).bytes.starts(with: reference.utf8)) == false { seen.needsRewrite = true }
    }
}
