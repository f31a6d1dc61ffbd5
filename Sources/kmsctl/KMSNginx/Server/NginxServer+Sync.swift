// SPDX-License-Identifier: Apache-2.0
import CommandSupport
import KMSAdmin
import KMSChains
import KMSFleet
import KMSRenewal
import KMSServing
import KMSSupport
import OpenSSLCrypto

extension NginxServer {
    package func prepare(_ sites: [InstalledSite], in sync: SiteSync) throws {
        if isRunning {
            sync.observer.record.awaitsFirstStart = nil
        } else if sync.options.isAdoption {
            sync.observer.record.awaitsFirstStart = true
        }
        sync.configuredFiles += try ChallengeUpdate(self, sync.observer).writeMissingSnippet()
    }

    package func install(_ statuses: [SiteStatus], with update: ServerUpdate) throws {
        let byStep = Dictionary(grouping: statuses, by: \.serverStep)
        if statuses.contains(where: { Path.parent(of: $0.site.keyFile) == nginx.directory }) {
            try FileTransaction().makeDirectory(nginx.directory)
        }
        // No test passes while a reference is missing, so these come first and are never rolled back.
        let referenced = (byStep[.writeReference] ?? []).filter { status in
            update.attempt([status.site]) { try update.writeReference(status) }
        }
        try nginx.excludingAgents { update.deploy(statuses) }
        try recordOriginals(
            (byStep[.deployOriginal] ?? []).filter { (try? update.results[$0.site.name]?.get()) != nil })
        guard !referenced.isEmpty else { return }
        update.attempt(referenced.map(\.site)) {
            try nginx.excludingAgents { try Transaction(nginx.server).testAndReload(nginx) }
        }
    }

    /// Notes which content of the original files is deployed, so that only their next change is a step.
    private func recordOriginals(_ deployed: [SiteStatus]) throws {
        guard !deployed.isEmpty else { return }
        var list = try SiteList(nginx)
        let positions = Dictionary(zip(list.sites.map(\.name), 0...)) { first, _ in first }
        for status in deployed {
            guard let index = status.site.entry.flatMap({ positions[$0.name] }),
                let (chain, file) = status.observation.newOriginal
            else { continue }
            if status.site.hasCombinedFile { list.sites[index].certificate = chain.fingerprint }
            // A file that has changed again stays new.
            let digest = SiteList.Edit.digest(ofFile: file)
            guard (try? CertificateChain(file: file))?.leaf.der == chain.leaf.der else { continue }
            for (position, edit) in list.sites[index].edits.enumerated() where !edit.isOfKey && edit.source == file {
                list.sites[index].edits[position].certificateDigest = digest
            }
        }
        try list.save(nginx, in: FileTransaction())
    }

    // MARK: Moves to another key

    package func alternative(toMoving site: InstalledSite) -> String? {
        if site.followsURL { return "Move it on the server that publishes its chain. This one then follows." }
        guard let entry = site.entry else { return KeyMove.unmanagedRemedy }
        if entry.isRenewedByGroup { return "Run `kmsctl site rotate \(entry.key.shellWord)`." }
        return site.hasCombinedFile ? nil : "Give its certificate a key line of its own, and adopt it with --site."
    }

    package func record(_ outcomes: [SiteSync.Outcome], in sync: SiteSync) throws {
        let oldKeys = try recordMoves(among: outcomes.map(\.status))
        let moved = outcomes.filter { oldKeys[$0.site.name] != nil }
        try sync.observeAgain(moved, afterChangeOf: self)
        for site in moved.map(\.site) {
            let old = oldKeys[site.name] ?? ""
            let advice =
                ". Once no server uses the old one, run as the administrator: kmsctl key disable \(old.shellWord)"
            Output.note(
                "\(site.name) now uses the key \"\(site.key ?? "")\" instead of \"\(old)\""
                    + (sync.options.move != nil || site.isSelfRenewed ? advice : ""))
        }
    }

    /// Writes the new key of each site that serves it into `sites.json`, and returns those sites' old keys by their names.
    private func recordMoves(among statuses: [SiteStatus]) throws -> [String: String] {
        let moved: [SiteStatus] = statuses.filter { status in
            guard let entry = status.site.entry, let name = status.observation.keyName else { return false }
            return name != entry.key && name == status.observation.installedKeyName
        }
        guard !moved.isEmpty else { return [:] }
        var list = try SiteList(nginx)
        let positions: [String: Int] = Dictionary(zip(list.sites.map(\.name), 0...)) { first, _ in first }
        var oldKeys: [String: String] = [:]
        for status in moved {
            guard let index = positions[status.site.name], let name = status.observation.keyName else { continue }
            oldKeys[status.site.name] = list.sites[index].key
            list.sites[index].key = name
            guard status.site.isSelfRenewed else { continue }
            try status.site.renewalState.move(to: InstalledSite(list.sites[index], in: nginx.directory).renewalState)
        }
        try list.save(nginx, in: FileTransaction())
        return oldKeys
    }

    // MARK: The group

    package func followGroup(in sync: SiteSync) {
        guard isAdopted else { return }
        do {
            let own = sync.outcomes.filter { $0.site.server == name }
            let names = try forgetRemovedSites(own.map(\.status), sync.observer)
            sync.outcomes.removeAll { $0.site.server == name && names.contains($0.site.entry?.name ?? $0.site.name) }
        } catch {
            sync.fail(with: CommandFailure(error))
        }
        do {
            try updateChallenges(in: sync)
        } catch {
            let cause = CommandFailure(error)
            sync.fail(
                with: CommandFailure(
                    cause.code, "cannot answer the renewer's challenges: \(cause.message)", remedy: cause.remedy))
        }
    }

    private func updateChallenges(in sync: SiteSync) throws {
        let update = try ChallengeUpdate(self, sync.observer).run()
        challenges = update.challenges
        sync.configuredFiles = (sync.configuredFiles + update.changedFiles).unique
        for outcome in sync.outcomes where outcome.status.observation.challengeGap != nil {
            sync.observeAgain(outcome, outcome.depth)
        }
        // No served site has this state, and a site's first order would wait in vain.
        guard let gap = update.gap, !sync.outcomes.contains(where: { $0.status.state == .challengeUnanswered }) else {
            return
        }
        // An adoption has done its work, even if the server's configuration is still to come.
        if sync.options.isAdoption { Output.note("warning: \(gap.sentence)") } else { sync.fail(with: gap) }
    }

    package func plannedFiles(_ observer: Observer) throws -> [String] {
        isAdopted ? try ChallengeUpdate(self, observer).plannedFiles() : []
    }

    package func complete(_ report: inout ServerReport, for slot: SlotView, by observer: Observer) {
        report.addUnmanagedKeys(upstreamKeys(observer))
        guard isAdopted else { return }
        report.lacks_nginx = nil
        // Without challenges, the run has not read the renewer's record, and the policy may deny that.
        let renewers = challenges.isEmpty ? nil : try? slot.renewers()
        report.challenges = renewers?.values.map(\.thumbprint).sorted().compactMap { challenges[$0] }.first
    }

    /// The digest of each client key that may be in a KMS; nil if neither the key's file nor its certificate shows it.
    private func upstreamKeys(_ observer: Observer) -> [String?] {
        let configuration = nginx.configuration
        let values = NginxConfiguration.upstreamKeyDirectives.flatMap(configuration.values).unique
        guard !values.isEmpty else { return [] }
        let certificates = configuration.certificatesByKey
        var digests: [String?] = []
        for value in values {
            let source = KeySource(value, in: configuration)
            let file = configuration.resolve(value).realPath
            guard source.isInKMS != false, !installations.contains(where: { $0.isClient && $0.keyFile == file }) else {
                continue
            }
            if let key = source.reference?.publicKey {
                digests.append(try? key.sha256)
            } else {
                digests.append(
                    certificates[value].flatMap { try? observer.chain(in: configuration.resolve($0)) }?.publicKeyDigest)
            }
        }
        return digests
    }
}
