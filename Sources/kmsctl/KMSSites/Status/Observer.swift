// SPDX-License-Identifier: Apache-2.0
import CommandSupport
import KMSAdmin
import KMSChains
import KMSFleet
import KMSNginx
import KMSSupport
import OpenSSLCrypto

/// Collects what the configuration names, what NGINX has loaded and serves, and what the KMS has. It changes nothing.
package final class Observer {
    package enum Depth {
        /// Only the files and the KMS's listing.
        case quick
        /// Also a handshake, the chain's validation, and a lookup if the KMS has no listing.
        case full
    }

    let host: SiteHost
    package private(set) var inventory: Inventory
    private(set) lazy var challenge: HTTPChallenge = HTTPChallenge(inventory.nginx)
    private(set) lazy var challengeTest: ChallengeTest = ChallengeTest(inventory.nginx, challenge)
    var record: SyncState
    var formerKeys: FormerKeys
    /// Without them, the schedule is not checked.
    package var timers: Timers?
    private(set) lazy var isRunning: Bool = host.nginx.isRunning
    private lazy var hasSiteList: Bool = PrivateFile.exists(SiteList.path(host.nginx))
    private lazy var hasCredentialFile: Bool = PrivateFile.exists(ModuleSettings.keyFile)
    private lazy var nginxOption: String = host.nginx.option
    /// The other programs that read the files which the sites had before their adoption.
    private(set) lazy var originalUsers: FileUsers = {
        let files = inventory.sites.flatMap(\.originalEdits).map(\.source)
        let clients = OtherACMEClient.find(near: files, root: host.nginx.searchRoot).values.joined()
        return FileUsers(host.nginx, of: files, ignoring: clients.flatMap(\.directories).unique)
    }()
    private(set) lazy var serviceUsers: FileUsers = inventory.services.compactMap(\.service).users(host.nginx)
    private(set) lazy var hasLostSettings: Bool = inventory.connection.map(ModuleSettings.hasLostParts) ?? false
    private var slots: [String?: SlotView] = [:]
    /// Parsing a certificate is the largest cost of a site.
    private var chains: [String: Result<CertificateChain, any Error>] = [:]

    package init(_ host: SiteHost) throws {
        self.host = host
        var list = try SiteList(host.nginx)
        list.setChainURL(host.chainURL)
        inventory = try Inventory(host.nginx, list)
        record = SyncState(host.nginx)
        formerKeys = FormerKeys(host.nginx)
    }

    package func status(of site: Site, _ depth: Depth) -> SiteStatus {
        var site = withKeyOfMissingFile(site)
        var seen = Observation(now: host.rules.now)
        seen.attempts = record[site]
        seen.use = use(of: site)
        seen.strayKeyFile = strayKeyFile(of: site)
        seen.nginxOption = nginxOption
        if hasCredentialFile { seen.credentialFile = ModuleSettings.keyFile }
        seen.hasSiteList = hasSiteList
        seen.awaitsFirstStart = record.awaitsFirstStart == true
        guard site.hasCertificateFile else { return SiteStatus(site, seen) }
        readFiles(of: site, into: &seen)
        if site.isManaged {
            readStoreAndKMS(of: &site, depth, into: &seen)
            seen.original = original(of: site, seen)
            if depth == .full, site.service == nil { findSurvivor(of: site, into: &seen) }
            seen.schedule = timers.map { schedule(of: site, $0) } ?? .running
        }
        if let service = site.service {
            ask(service, depth, into: &seen)
        } else {
            askNginx(about: site, depth, into: &seen)
        }
        if !site.isManaged, site.usesKMS, !seen.hasSigned { readForeignKey(of: &site, depth, into: &seen) }
        readRenewalState(of: site, into: &seen)
        return SiteStatus(site, seen)
    }

    /// Checks as many sites in full as the time allows, and first those that were or seem to be in trouble.
    ///
    /// - Returns: all statuses in their order, and how many had only the quick check.
    package func survey(_ sites: [Site], milliseconds: Int?) -> (statuses: [SiteStatus], quickOnly: Int) {
        guard let milliseconds else { return (sites.map { status(of: $0, .full) }, 0) }
        var statuses = sites.map { status(of: $0, .quick) }
        let deadline = Deadline(milliseconds: milliseconds)
        let candidates = sites.indices.filter { sites[$0].usesKMS && !lacksEveryKMS(statuses[$0]) }
        let bySuspicion = Dictionary(grouping: candidates) { statuses[$0].isSuspect }
        var remaining = ((bySuspicion[true] ?? []) + (bySuspicion[false] ?? []))[...]
        var count = 0
        // A small server gets the same result on a slow machine, unless its handshakes hang.
        var hasFailure = false
        var mayOverlap = true
        while !remaining.isEmpty, !deadline.isOver || (count < Self.minFullChecks && !hasFailure) {
            // The first handshake is alone, because a frozen server would let all of them wait.
            let batch = remaining.prefix(count > 0 && mayOverlap ? Self.concurrentHandshakes : 1)
            remaining.removeFirst(batch.count)
            var handshakes: [TLSProbe: Certificate] = [:]
            for seen in batch.map({ statuses[$0].observation }) where batch.count > 1 {
                if let probe = seen.target { handshakes[probe] = seen.installed?.leaf }
            }
            let isComplete = host.nginx.control.prefetching(handshakes) {
                for index in batch {
                    statuses[index] = status(of: sites[index], .full)
                    if case .handshakeFailed = statuses[index].observation.served { hasFailure = true }
                }
            }
            count += batch.count
            if !isComplete || hasFailure { mayOverlap = false }
        }
        return (statuses, remaining.count)
    }

    private static var minFullChecks: Int { 16 }
    private static var concurrentHandshakes: Int { 15 }

    /// A handshake would then only wait for its deadline.
    private func lacksEveryKMS(_ status: SiteStatus) -> Bool {
        guard case .unavailable(let failure) = status.observation.kms, failure.code == .unreachable,
            let slot = slot(of: status.site)
        else { return false }
        return slot.access != nil && slot.fallback == nil
    }

    /// Call it after a change to the site's files.
    func forget(_ site: Site) {
        for case let file? in [site.certificateFile, site.store?.chainFile] { chains[file] = nil }
    }

    /// Call it after a reload or an edit of the configuration.
    func refresh() throws {
        inventory = try Inventory(host.nginx.reread())
        challenge = HTTPChallenge(inventory.nginx)
        forgetChallengeTests()
    }

    /// Call it after a change to the names that NGINX answers.
    func forgetChallengeTests() { challengeTest = ChallengeTest(inventory.nginx, challenge) }

    func slot(of site: Site) -> SlotView? { slot(labeled: site.slot) }

    /// The slots of the managed sites. A server that has joined without a site has the first one.
    var groupSlots: [SlotView] {
        let labels = inventory.sitesAndServices.filter(\.isManaged).map { $0.slot ?? host.firstSlot }.unique
        return (labels.isEmpty && inventory.hasServerFile ? [nil] : labels).compactMap(slot(labeled:))
    }

    func slot(labeled given: String?) -> SlotView? {
        guard let session = host.session else { return nil }
        let label = given ?? host.firstSlot
        if slots[label] == nil {
            // A container names its sites itself.
            let followsGroup =
                inventory.hasServerFile || (challenge.canEdit && !challenge.installed.nameDirectories.isEmpty)
            slots[label] = SlotView(session(label), label: label, host.connection, followsGroup: followsGroup)
        }
        return slots[label]
    }

    func chain(in file: String) throws -> CertificateChain {
        let result = chains[file] ?? Result { try CertificateChain(file: file) }
        chains[file] = result
        return try result.get()
    }

    // MARK: Configuration and files

    private func use(of site: Site) -> Observation.Use {
        guard site.isManaged, site.service == nil else { return .ownFiles }
        let uses = inventory.uses
        let edits = site.entry?.edits ?? []
        if site.entry != nil, !host.nginx.owns(site.certificateFile) { return .original(site.certificateFile) }
        // Any use of the old certificate file would miss the renewals. Otherwise only the site's own keys matter.
        let keys = Set([site.keyFile] + edits.filter(\.isOfKey).map(\.source.realPath))
        for edit in edits where site.hasCombinedFile && !edit.isOfKey && uses.contains(edit.source) {
            // A line in `http` has no effect if every TLS block has its own.
            let blocks = uses.sites(using: edit.source).filter(\.acceptsTLS)
            guard !blocks.isEmpty else { continue }
            let blockKeys = blocks.flatMap(\.keys).map { uses.configuration.resolve($0).realPath }
            if site.entry?.hadEngineKey == true { return .original(edit.source) }
            if site.isRenewedBySync || !keys.isDisjoint(with: blockKeys) { return .original(edit.source) }
        }
        if uses.keyFiles.contains(site.keyFile), uses.files.contains(site.certificateFile) { return .ownFiles }
        if let edit = edits.first(where: { $0.isOfKey && uses.keyFiles.contains($0.source.realPath) }) {
            return .original(edit.source)
        }
        // A variable can select the file of an agent. An adopted site had fixed lines.
        return uses.isDynamic && site.entry == nil ? .ownFiles : .nothing
    }

    /// Finds what `certbot --nginx` leaves: a line that the adoption has edited names a key file again.
    private func strayKeyFile(of site: Site) -> String? {
        guard let entry = site.entry else { return nil }
        let configuration = inventory.uses.configuration
        return entry.edits.filter(\.isOfKey).lazy.compactMap { [self] edit in
            guard let (directive, names) = inventory.keyLines[edit.line], !host.nginx.owns(directive.value),
                names.contains(where: entry.hosts.contains),
                KeySource(directive.value, in: configuration).isInKMS == false
            else { return nil }
            return configuration.resolve(directive.value)
        }.first
    }

    private func readFiles(of site: Site, into seen: inout Observation) {
        do {
            if site.isManaged { try Deployment.checkContent(of: site.keyFile) }
            let found = try PrivateFile.isMissingOrEmpty(site.certificateFile) ? nil : chain(in: site.certificateFile)
            if found?.isPlaceholder == true { seen.placeholderKey = found?.publicKeyInfo }
            guard let chain = found, !seen.hasPlaceholder else { return seen.defect = .missing(site.certificateFile) }
            seen.installed = chain
            seen.hasFormerKey = formerKeys.contains(keyOf: chain)
            if site.source?.reference?.isFor(chain) == false { seen.defect = .keyMismatch }
            guard site.isManaged else { return }
            seen.needsRewrite = PrivateFile.exists(Transaction.backup(of: site.keyFile))
            guard let reference = KeyFileKind.referenceURI(inFile: site.keyFile) else {
                let isForeign = !site.hosts.isEmpty && !chain.names.overlap(site.hosts.map(AlternativeName.dns))
                if site.hasCombinedFile, isForeign {
                    throw CommandFailure(
                        .data, "\(site.keyFile) has another site's certificate, for \(chain.names.text)")
                }
                return seen.defect = .missing(site.keyFile)
            }
            if ReferenceURI(reference).isFor(chain) == false { seen.defect = .keyMismatch }
        } catch {
            var failure = CommandFailure(error)
            if site.isManaged, site.hasCombinedFile {
                failure.remedy = "Move it away. `kmsctl nginx sync` then writes it again."
            }
            seen.defect = .unusable(failure)
        }
    }

    // MARK: NGINX

    private func askNginx(about site: Site, _ depth: Depth, into seen: inout Observation) {
        if case .nothing = seen.use { return askNginx(aboutUnused: site, into: &seen) }
        guard site.usesKMS, case .ownFiles = seen.use else { return }
        let blocks = inventory.uses.sites(using: site.certificateFile)
        seen.serverNames = blocks.filter(\.acceptsTLS).map(\.names)
        seen.unusedNames = blocks.unused(of: seen.installed?.names ?? [])
        if let installed = seen.installed, blocks.contains(where: \.acceptsTLS) {
            seen.target = blocks.lazy.compactMap { $0.probe(for: installed) }.first
            seen.isUnselectable = seen.target == nil
        }
        if seen.target == nil, isRunning, hasLostTarget(&seen) { return }
        guard depth == .full, let chain = try? chain(in: site.certificateFile) else {
            if !isRunning { seen.served = .stopped }
            if isRunning, inventory.uses.awaitsReload(site.certificateFile) { seen.served = .notLoaded }
            return
        }
        let check = ServedCheck(
            file: site.certificateFile, chain: chain, server: host.nginx.server, uses: inventory.uses, maxProbes: 1)
        seen.probe = check.probes.first
        seen.served = check.now()
        seen.hasOtherListener = seen.served.cause != nil && !isRunning
        guard !blocks.isEmpty, !chain.isPlaceholder else { return }
        // This machine's clock may be slow.
        let start = chain.validity.lowerBound
        if start > seen.now, let kmsTime = slot(of: site)?.kmsTime, kmsTime >= start { return }
        seen.flaw = Replacement(of: nil, by: chain, rules: host.rules).flaw
    }

    /// Whether an edit has taken the site from its clients, such as another block with its name, or the loss of `ssl`.
    private func hasLostTarget(_ seen: inout Observation) -> Bool {
        // A floating address can move to another server.
        guard let target = seen.attempts.target, target.address.isLocal, let chain = seen.installed else {
            return false
        }
        let served = Served(chain, at: target, host.nginx.control)
        if case .other(_, let sent) = served, target.isNamed(in: sent) { return false }
        (seen.target, seen.probe, seen.served) = (target, target, served)
        return true
    }

    /// NGINX serves a deleted block until its next reload.
    private func askNginx(aboutUnused site: Site, into seen: inout Observation) {
        guard site.entry?.isPending == false || site.isJoined, let chain = seen.installed else { return }
        seen.hasLostClients = !inventory.hasBlock(for: chain)
        seen.target = seen.attempts.target
        if case .served? = seen.target.map({ Served(chain, at: $0, host.nginx.control) }) { seen.served = .served }
    }

    // MARK: Renewal

    private func readRenewalState(of site: Site, into seen: inout Observation) {
        guard let state = try? site.renewalState else { return }
        let known = [seen.installed, seen.servedChain, seen.storedChain].compactMap(\.self) + seen.history
        seen.revoked = Set(known.filter(state.isRevoked).map(\.fingerprint))
        guard site.isRenewedBySync else { return }
        let renewal = state.read()
        seen.lastRenewal = renewal.lastResult
        seen.renewalFacts = RenewalNeed.Facts(
            seen.storedChain ?? seen.installed, keys: seen.keys, history: seen.knownChains, wanted: [],
            server: site.renewal?.server, state, renewal, now: seen.now)
    }

    private func schedule(of site: Site, _ timers: Timers) -> Observation.Schedule {
        if case .container = site.origin { return .running }
        guard site.hasCombinedFile else { return .running }
        let hasRunLately = record.lastRun ?? .min > host.rules.now - 2 * 3_600
        guard Systemd.isRunning, host.nginx.isDefault,
            site.renewal?.usesTimer != false || timers.isRunning(SyncTimer.name)
        else {
            return hasRunLately
                ? .running : .doubtful("Run `\(SyncTimer.command(for: host.nginx))` from cron every five minutes.")
        }
        // Unless the adoption has recorded the timer, cron may run sync instead.
        let needsTimer = site.isRenewedBySync || (site.needsStoredChain && site.entry?.usesTimer == true)
        if timers.isRunning(SyncTimer.name) || (hasRunLately && !needsTimer) { return .running }
        return needsTimer ? .stopped(timer: SyncTimer.name) : .doubtful(Timers.remedy(for: SyncTimer.name))
    }
}

extension SiteStatus {
    /// Whether the quick check, or the last sync, gives a reason for a full one.
    var isSuspect: Bool {
        if observation.renewalFacts?.hasFailedCheck == true || site.service?.isPending == true { return true }
        let last = observation.attempts
        let isReplaced = last.certificate != nil && last.certificate != observation.installed?.fingerprint
        return !steps.isEmpty || isBroken || isUnused || last.hasDeploymentFailed || last.hasRenewalFailed || isReplaced
    }
}
