// SPDX-License-Identifier: Apache-2.0
import CommandSupport
import KMSAdmin
import KMSChains
import KMSFleet
import KMSHealth
import KMSRenewal
import KMSSupport
import OpenSSLCrypto

/// Collects what the configuration names, what each server has loaded and serves, and what the KMS has. It changes nothing.
package final class Observer {
    package enum Depth {
        /// Only the files and the KMS's listing.
        case quick
        /// Also a handshake, the chain's validation, and a lookup if the KMS has no listing.
        case full
    }

    package let machine: Machine
    package var host: MachineSettings { machine.settings }
    package var record: SyncState { machine.state }
    var formerKeys: FormerKeys
    /// Without them, the schedule is not checked.
    package var timers: Timers?
    /// How many handshakes each server may get at other listeners than each site's first, and how many it has had.
    var listenerLimit: Int = 0
    var listenerChecks: [ServerName: Int] = [:]
    /// Whether a full check covers each of a site's names at once, instead of in turns.
    package var checksEveryListener: Bool { listenerLimit != Self.routineListenerLimit }
    /// Without it, a stopped server is reported at the first look.
    var restartWait: RestartWait?

    private(set) lazy var hasLostSettings: Bool = machine.connection.map(ModuleSettings.hasLostParts) ?? false
    private var slots: [String?: SlotView] = [:]
    /// Parsing a certificate is the largest cost of a site.
    private var chains: [String: Result<CertificateChain, any Error>] = [:]

    package init(_ machine: Machine) {
        self.machine = machine
        formerKeys = FormerKeys(machine)
    }

    package func status(of site: InstalledSite, _ depth: Depth) -> SiteStatus {
        var site = withKeyOfMissingFile(site)
        var seen = Observation(now: host.rules.now)
        seen.attempts = record[site]
        seen.option = machine.option
        if site.hasCertificateFile { readFiles(of: site, into: &seen) }
        if site.isManaged {
            readStoreAndKMS(of: &site, depth, into: &seen)
            seen.schedule = timers.map { schedule(of: site, $0) } ?? .running
        }
        if let server = machine.server(of: site) {
            seen = ask(server, about: site, depth, after: seen)
            if depth == .full { checkOtherListeners(of: site, at: server, into: &seen) }
        }
        if !site.isManaged, site.usesKMS, !seen.hasSigned { readForeignKey(of: &site, depth, into: &seen) }
        readRenewalState(of: site, into: &seen)
        return SiteStatus(site, seen)
    }

    /// Call it after a change to the site's files.
    package func forget(_ site: InstalledSite) {
        for case let file? in [site.certificateFile, site.store?.chainFile] { chains[file] = nil }
    }

    package func slot(of site: InstalledSite) -> SlotView? { slot(labeled: site.slot) }

    /// The slots of the managed sites. A server that has joined without a site has the first one.
    package var groupSlots: [SlotView] {
        let labels = machine.installations.filter(\.isManaged).map { $0.slot ?? host.firstSlot }.unique
        return (labels.isEmpty && machine.connection != nil ? [nil] : labels).compactMap(slot(labeled:))
    }

    package func slot(labeled given: String?) -> SlotView? {
        guard let session = host.session else { return nil }
        let label = given ?? host.firstSlot
        if slots[label] == nil {
            let followsGroup = machine.servers.contains(where: \.followsGroup)
            slots[label] = SlotView(session(label), label: label, host.connection, followsGroup: followsGroup)
        }
        return slots[label]
    }

    package func chain(in file: String) throws -> CertificateChain {
        let result = chains[file] ?? Result { try CertificateChain(file: file) }
        chains[file] = result
        return try result.get()
    }

    // MARK: Files

    private func readFiles(of site: InstalledSite, into seen: inout Observation) {
        do {
            if site.isManaged { try Deployment.checkContent(of: site.keyFile) }
            let found = try PrivateFile.isMissingOrEmpty(site.certificateFile) ? nil : chain(in: site.certificateFile)
            if found?.isPlaceholder == true { seen.placeholderKey = found?.publicKeyInfo }
            guard let chain = found, !seen.hasPlaceholder else { return seen.defect = .missing(site.certificateFile) }
            seen.installed = chain
            seen.hasFormerKey = formerKeys.contains(keyOf: chain)
            if site.foreignKey?.reference?.isFor(chain) == false { seen.defect = .keyMismatch }
            guard site.isManaged else { return }
            seen.needsRewrite = PrivateFile.exists(FileTransaction.backup(of: site.keyFile))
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

    // MARK: The server

    private func ask(_ server: any Server, about site: InstalledSite, _ depth: Depth, after read: Observation)
        -> Observation
    {
        while true {
            var seen = read
            server.observe(site, depth, by: self, into: &seen)
            guard restartWait?.waits(for: server, after: seen, machine.turns) == true else { return seen }
        }
    }

    // MARK: Renewal

    private func readRenewalState(of site: InstalledSite, into seen: inout Observation) {
        guard let state = try? site.renewalState else { return }
        let known = [seen.installed, seen.servedChain, seen.storedChain].compactMap(\.self) + seen.history
        let stored = seen.storedChain
        seen.revoked = Set(
            known.filter { state.isRevoked($0) || stored?.listsAsRevoked($0) == true }.map(\.fingerprint))
        guard site.isSelfRenewed else { return }
        let stolen = [seen.record?.compromise?.publicKey, seen.installed?.publicKeyDigest].compactMap(\.self)
        seen.hasStolenKey = stolen.contains {
            state.isConfirmedStolen(publicKey: $0) && !state.isReplaced(stolenKey: $0)
        }
        let renewal = state.read()
        seen.lastRenewal = renewal.lastResult
        seen.renewalFacts = RenewalNeed.Facts(
            seen.storedChain ?? seen.installed, keys: seen.keys, history: seen.knownChains, wanted: [],
            server: site.renewal?.server, state, renewal, now: seen.now)
    }

    private func schedule(of site: InstalledSite, _ timers: Timers) -> Observation.Schedule {
        if case .container = site.origin { return .running }
        guard site.hasCombinedFile else { return .running }
        let hasRunLately = record.lastRun ?? .min > host.rules.now - 2 * 3_600
        guard Systemd.isRunning, machine.isDefault,
            site.renewal?.usesTimer != false || timers.isRunning(SyncTimer.name)
        else {
            return hasRunLately
                ? .running : .doubtful("Run `\(machine.syncCommand)` from cron every five minutes.")
        }
        // Unless the adoption has recorded the timer, cron may run sync instead.
        let needsTimer = site.isSelfRenewed || (site.needsStoredChain && site.usesTimer)
        if timers.isRunning(SyncTimer.name) || (hasRunLately && !needsTimer) { return .running }
        return needsTimer ? .stopped(timer: SyncTimer.name) : .doubtful(Timers.remedy(for: SyncTimer.name))
    }
}

extension SiteStatus {
    /// Whether the quick check, or the last sync, gives a reason for a full one.
    var isSuspect: Bool {
        if observation.renewalFacts?.hasFailedCheck == true || observation.isPending { return true }
        let last = observation.attempts
        let isReplaced = last.certificate != nil && last.certificate != observation.installed?.fingerprint
        return !steps.isEmpty || isBroken || isUnused || last.hasDeploymentFailed || last.hasRenewalFailed || isReplaced
    }
}
