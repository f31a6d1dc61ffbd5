// SPDX-License-Identifier: Apache-2.0
import CommandSupport
import KMSAdmin
import KMSChains
import KMSFleet
import KMSRenewal
import KMSServing

extension NginxServer {
    package func observe(
        _ site: InstalledSite, _ depth: Observer.Depth, by observer: Observer, into seen: inout Observation
    ) {
        var facts = BlockFacts(
            strayKeyFile: strayKeyFile(of: site), hasSiteList: hasSiteList, credentialFile: credentialFile)
        defer { seen.server = facts }
        seen.use = use(of: site)
        seen.awaitsFirstStart = observer.record.awaitsFirstStart == true
        guard site.hasCertificateFile else { return }
        if site.isManaged {
            seen.original = original(of: site, seen, observer)
            seen.unfitFamilies = inventory.uses.unfitFamilies(of: site.certificateFile, with: seen.installed)
            if depth == .full { findSurvivor(of: site, observer, into: &seen) }
        }
        if case .renewer(let renewer?) = site.renewedBy, seen.record?.usesHTTPChallenge == true,
            let chain = seen.storedChain
        {
            seen.challengeGap = challengeTest.gap(for: chain.siteNames, of: renewer, asksNginx: depth == .full)
        }
        ask(about: site, depth, observer, &facts, into: &seen)
    }

    // MARK: The configuration

    private func use(of site: InstalledSite) -> Observation.Use {
        guard site.isManaged else { return .ownFiles }
        let uses = inventory.uses
        let edits = site.entry?.edits ?? []
        if site.entry != nil, !nginx.owns(site.certificateFile) { return .original(site.certificateFile) }
        // Any use of the old certificate file would miss the renewals. Otherwise only the site's own keys matter.
        let keys = Set([site.keyFile] + edits.filter(\.isOfKey).map(\.source.realPath))
        for edit in edits where site.hasCombinedFile && !edit.isOfKey && uses.contains(edit.source) {
            // A line in `http` has no effect if every TLS block has its own.
            let blocks = uses.sites(using: edit.source).filter(\.acceptsTLS)
            guard !blocks.isEmpty else { continue }
            let blockKeys = blocks.flatMap(\.keys).map { uses.configuration.resolve($0).realPath }
            if site.entry?.hadEngineKey == true { return .original(edit.source) }
            if site.isSelfRenewed || !keys.isDisjoint(with: blockKeys) { return .original(edit.source) }
        }
        if uses.keyFiles.contains(site.keyFile), uses.files.contains(site.certificateFile) { return .ownFiles }
        if let edit = edits.first(where: { $0.isOfKey && uses.keyFiles.contains($0.source.realPath) }) {
            return .original(edit.source)
        }
        // A variable can select the file of an agent. An adopted site had fixed lines.
        return uses.isDynamic && site.entry == nil ? .ownFiles : .nothing
    }

    /// Finds what `certbot --nginx` leaves: a line that the adoption has edited names a key file again.
    private func strayKeyFile(of site: InstalledSite) -> String? {
        guard let entry = site.entry else { return nil }
        let configuration = inventory.uses.configuration
        return entry.edits.filter(\.isOfKey).lazy.compactMap { [self] edit in
            guard let (directive, names) = inventory.keyLines[edit.line], !nginx.owns(directive.value),
                names.contains(where: entry.hosts.contains),
                KeySource(directive.value, in: configuration).isInKMS == false
            else { return nil }
            return configuration.resolve(directive.value)
        }.first
    }

    // MARK: The running NGINX

    private func ask(
        about site: InstalledSite, _ depth: Observer.Depth, _ observer: Observer, _ facts: inout BlockFacts,
        into seen: inout Observation
    ) {
        if case .nothing = seen.use { return ask(aboutUnused: site, &facts, into: &seen) }
        guard site.usesKMS, case .ownFiles = seen.use else { return }
        if site.isClient { return ask(aboutClient: site, depth, observer, into: &seen) }
        let blocks = inventory.uses.sites(using: site.certificateFile)
        seen.serverNames = blocks.filter(\.acceptsTLS).map(\.names)
        seen.unusedNames = blocks.unused(of: seen.installed?.names ?? [])
        if let installed = seen.installed, blocks.contains(where: \.acceptsTLS) {
            seen.target = blocks.lazy.compactMap { $0.probe(for: installed) }.first
            facts.isUnselectable = seen.target == nil
        }
        if seen.target == nil, !blocks.contains(where: \.refusesLocalHandshakes), isRunning, hasLostTarget(&seen) {
            return
        }
        guard depth == .full, let chain = try? observer.chain(in: site.certificateFile) else {
            if !isRunning { seen.served = .nginxStopped }
            if isRunning, inventory.uses.awaitsReload(site.certificateFile) { seen.served = .keyNotLoaded }
            return
        }
        let check = BlockCheck(
            file: site.certificateFile, chain: chain, server: webServer, maxProbes: 1)
        seen.probe = check.probes.first
        seen.served = check.now()
        facts.hasOtherListener = seen.served.cause != nil && !isRunning
        if case .handshakeFailed = seen.served { facts.hasOtherSettings = hasOtherSettings }
        guard !blocks.isEmpty, !chain.isPlaceholder else { return }
        // This machine's clock may be slow.
        let start = chain.validity.lowerBound
        if start > seen.now, let kmsTime = observer.slot(of: site)?.kmsTime, kmsTime >= start { return }
        seen.flaw = Replacement(of: nil, by: chain, rules: observer.host.rules).flaw
    }

    /// No handshake with NGINX shows its client certificate. So it must have loaded the file, and the key must sign.
    private func ask(
        aboutClient site: InstalledSite, _ depth: Observer.Depth, _ observer: Observer, into seen: inout Observation
    ) {
        guard isRunning else { return seen.served = .nginxStopped }
        guard let chain = seen.installed else { return }
        let loaded = LoadedState(nginx.configuration)
        if loaded?.hasChanged(site.certificateFile) == true { return seen.served = .keyNotLoaded }
        guard depth == .full else { return }
        seen.flaw = Replacement(of: nil, by: chain, rules: observer.host.rules.forClient(true)).flaw
        guard loaded != nil, let slot = observer.slot(of: site), let name = seen.installedKeyName else { return }
        do {
            guard let key = try slot.version(of: name, for: chain), key.canSign else { return }
            try slot.kms().testSignature(with: key)
            seen.served = .served
        } catch {
            seen.kms = .unavailable(CommandFailure(error))
        }
    }

    /// Whether an edit has taken the site from its clients, such as another block with its name, or the loss of `ssl`.
    private func hasLostTarget(_ seen: inout Observation) -> Bool {
        // A floating address can move to another server.
        guard let target = seen.attempts.target, target.address.isLocal, let chain = seen.installed else {
            return false
        }
        let served = Served(chain, at: target, nginx.control)
        if case .other(_, let sent) = served, target.isNamed(in: sent) { return false }
        seen.target = target
        seen.probe = target
        seen.served = served
        return true
    }

    /// NGINX serves a deleted block until its next reload.
    private func ask(aboutUnused site: InstalledSite, _ facts: inout BlockFacts, into seen: inout Observation) {
        guard site.entry?.isPending == false || site.isJoined, let chain = seen.installed else { return }
        facts.hasLostClients = !inventory.hasBlock(for: chain)
        seen.target = seen.attempts.target
        if case .served? = seen.target.map({ Served(chain, at: $0, nginx.control) }) { seen.served = .served }
    }
}
