// SPDX-License-Identifier: Apache-2.0
import CommandSupport
import KMSAdmin
import KMSChains
import KMSFleet
import KMSNginx
import KMSSupport
import OpenSSLCrypto

/// One run of `kmsctl nginx sync`: it observes each site, takes the steps of its status, and observes it again.
///
/// The listing and the local files show which sites have changed. The others take turns, for what only a handshake, the CA
/// or a single lookup shows.
package final class SiteSync {
    package struct Options {
        package var renewal: Renewal.Options = Renewal.Options()
        /// Whether each site gets a full check, as when the operator has named it.
        package var checksAll: Bool = false
        package var ordersCertificates: Bool = true
        /// Whether it also follows the group's renewer, and sends its report. That needs all slots.
        package var coversGroup: Bool = true
        package var metricsFile: String?
        var isAdoption: Bool = false
        /// Whether a site's services follow it in the same run.
        var coversServices: Bool = true

        package init() {}

        /// A full check that deploys what is stored, and orders no certificate.
        package static var deployment: Options {
            var options: Options = Options()
            options.checksAll = true
            options.ordersCertificates = false
            return options
        }

        var asksForRenewal: Bool { renewal.isForced || !renewal.names.isEmpty }
    }

    package struct Outcome {
        package fileprivate(set) var status: SiteStatus
        fileprivate let depth: Observer.Depth
        /// The step that changed what NGINX has loaded.
        package fileprivate(set) var completed: SiteStep?
        /// A step can fail although the site is well, as with `--force`.
        fileprivate var error: CommandFailure?

        package var site: Site { status.site }

        /// Why the site was not deployed or renewed.
        package var failure: CommandFailure? {
            // A file that this run has written lets NGINX start.
            let awaitsStart = status.state == .nginxStopped && completed != nil
            return status.isBroken && !awaitsStart ? status.problem : error
        }
    }

    /// A failure that concerns no single site.
    package private(set) var failure: CommandFailure?

    /// The files of NGINX's configuration that the run has changed, so that NGINX answers challenges.
    package private(set) var configuredFiles: [String] = []

    private let observer: Observer
    private let options: Options
    private var outcomes: [Outcome] = []
    private lazy var jobs: LocalJobs = LocalJobs(observer.host)
    /// Later renewals wait for the next run, so that the finished ones are deployed.
    private let renewalDeadline: Deadline = Deadline(milliseconds: 600_000)

    private var move: KeyMove? { options.renewal.newKey.map(KeyMove.init) }
    private var answersChallenges: Bool { options.coversGroup && !observer.host.nginx.isAbsent }
    private var now: Int64 { observer.host.rules.now }

    package init(_ observer: Observer, options: Options) {
        self.observer = observer
        self.options = options
    }

    /// Returns each site's status, and the steps that `run` would take. It changes nothing, and does not ask the CA.
    package func plan(_ sites: [Site]) throws -> [(status: SiteStatus, steps: [SiteStep])] {
        try observe(sites.filter { $0.service == nil })
        outcomes += check(services(of: sites))
        return try outcomes.map(\.status).map { status in
            if let failure = options.renewal.droppedNames(of: status.observation.storedChain) { throw failure }
            let certified = Set(options.renewal.names.isEmpty ? [] : status.observation.storedChain?.names ?? [])
            let isMoved = status.site.isRenewedBySync && move != nil && move?.key != status.observation.keyName
            let isAsked = options.renewal.isForced || isMoved || !certified.isSuperset(of: options.renewal.names)
            let steps = isAsked && canRenew(status) ? [.renew] : status.steps
            return (status, steps.contains(where: \.changesStore) ? (steps + [.deploy]).unique : steps)
        }
    }

    /// The `configuredFiles` that `run` would have.
    package func plannedFiles() throws -> [String] {
        answersChallenges ? try ChallengeUpdate(observer).plannedFiles() : []
    }

    package func run(_ sites: [Site]) throws -> [Outcome] {
        let result = Result { try syncNginx(sites.filter { $0.service == nil }) }
        try syncServices(services(of: sites))
        try result.get()
        try observer.formerKeys.keep(forSites: observer.inventory.sites)
        if options.coversGroup { forgetRemovedSites() }
        let challenges = answersChallenges ? updateChallenges() : [:]
        failure = failure ?? observer.inventory.damagedServices.first
        let ownFailure = failure
        let start = options.coversGroup ? testStart() : nil
        let others = options.coversGroup ? observeOtherSites() : []
        try save()
        if options.coversGroup {
            SyncReporter(observer: observer, challenges: challenges, failure: ownFailure, start: start).send(
                outcomes.map(\.status), others: others)
        }
        return outcomes
    }

    private func syncNginx(_ sites: [Site]) throws {
        if observer.isRunning {
            observer.record.awaitsFirstStart = nil
        } else if options.isAdoption {
            observer.record.awaitsFirstStart = true
        }
        configuredFiles = try ChallengeUpdate(observer).writeMissingSnippet()
        try observe(sites)
        try writeSurvivors()
        try observer.formerKeys.noteReturns(among: outcomes.map(\.status))
        for index in outcomes.indices where outcomes[index].depth == .full {
            // The last failure stays if this run does not repeat its step.
            let isRepeated = options.ordersCertificates || observer.record[outcomes[index].site].failure?.step != .renew
            if isRepeated { observer.record[outcomes[index].site].failure = nil }
            if outcomes[index].site.isRenewedBySync { updateStore(index) }
        }
        try updateServer(of: Array(outcomes.indices))
        try recordMoves()
    }

    // MARK: Services

    /// The services among these sites, and those that have the key of one of NGINX's.
    private func services(of sites: [Site]) -> [Site] {
        let names = Set(sites.map(\.name))
        let keys = Set((sites + outcomes.map(\.site)).filter { $0.service == nil }.map(\.key))
        return observer.inventory.services.filter {
            options.coversServices && (names.contains($0.name) || keys.contains($0.key))
        }
    }

    /// Each program has its own transaction, so that its failure reaches no other.
    private func syncServices(_ sites: [Site]) throws {
        var failures: [String: CommandFailure] = [:]
        for case let service? in sites.map(\.service) {
            do { try ServiceFiles(service: service).update() } catch { failures[service.name] = CommandFailure(error) }
        }
        let first = outcomes.count
        outcomes += check(sites)
        for index in first..<outcomes.count {
            if outcomes[index].depth == .full { observer.record[outcomes[index].site].failure = nil }
            if let cause = failures[outcomes[index].site.name] {
                fail(index, at: .deploy, cause)
                failure = failure ?? cause
            }
        }
        for indices in Dictionary(grouping: first..<outcomes.count, by: { outcomes[$0].site.service?.program }).values {
            do {
                try updateServer(of: indices)
                try indices.forEach(recordSwitch)
            } catch {
                for index in indices { fail(index, at: .deploy, CommandFailure(error)) }
            }
        }
    }

    private func recordSwitch(_ index: Int) throws {
        guard var service = outcomes[index].site.service, service.isPending,
            outcomes[index].status.observation.hasSigned
        else { return }
        service.isPending = false
        service.outdatedRun = nil
        service.wasNamed = outcomes[index].status.observation.isNamedInConfiguration
        try service.save(in: Transaction(service.server))
        Output.note("\(service.program) now serves \(service.host) with the key in the KMS")
        observeAgain(index, as: try refreshedSites()[service.name])
    }

    // MARK: Observing

    private func observe(_ sites: [Site]) throws {
        if options.asksForRenewal, let site = sites.first(where: { !$0.isRenewedBySync }) {
            throw site.notRenewedBySync
        }
        try move?.check(sites, observer)
        let sites = move.map { sites.map($0.applied) } ?? sites
        outcomes = check(sites)
        for outcome in outcomes { try move?.checkCertified(outcome.status) }
    }

    private func check(_ sites: [Site]) -> [Outcome] {
        let checks =
            options.checksAll ? sites.map { (observer.status(of: $0, .full), .full) } : observer.checkInTurn(sites)
        return checks.map { Outcome(status: $0.0, depth: $0.1) }
    }

    /// The sites that the run has left out, or that kmsctl does not manage. They go into its report.
    private func observeOtherSites() -> [SiteStatus] {
        guard observer.groupSlots.contains(where: \.takesReports) else { return [] }
        let synced = Set(outcomes.map(\.site.certificateFile))
        let others = observer.inventory.sitesAndServices.filter {
            !$0.isManaged || !synced.contains($0.certificateFile)
        }
        let checks = observer.checkInTurn(others)
        for (status, depth) in checks where !status.site.isManaged { observer.record.remember(status, depth) }
        return checks.map(\.status)
    }

    private func observeAgain(_ index: Int, as site: Site? = nil) {
        let site = site ?? outcomes[index].site
        observer.forget(site)
        outcomes[index].status = observer.status(
            of: site.service == nil ? move?.applied(to: site) ?? site : site, .full)
    }

    private func fail(_ index: Int, at step: SiteStep, _ failure: CommandFailure) {
        guard outcomes[index].error == nil else { return }
        outcomes[index].error = failure
        observer.record[outcomes[index].site].failure = SyncState.Failure(
            step: step, code: failure.code, message: failure.message, remedy: failure.remedy)
    }

    /// Each later step compares with the site's file, so a lost one first gets the served chain back.
    private func writeSurvivors() throws {
        let transaction = Transaction(observer.inventory.nginx.server)
        var written: [Int] = []
        for (index, outcome) in outcomes.enumerated() {
            guard let (chain, reference) = outcome.status.observation.survivor else { continue }
            try transaction.makeDirectory(Path.parent(of: outcome.site.keyFile))
            try transaction.write(Array(reference.utf8) + chain.pem(), to: outcome.site.keyFile)
            Output.note("\(outcome.site.keyFile) was lost, and has the served certificate again (\(chain.summary))")
            written.append(index)
        }
        guard !written.isEmpty else { return }
        let current = try refreshedSites()
        for index in written { observeAgain(index, as: current[outcomes[index].site.name]) }
    }

    /// The managed sites by their names, after a change to their files.
    private func refreshedSites() throws -> [String: Site] {
        try observer.refresh()
        return Dictionary(observer.inventory.sitesAndServices.filter(\.isManaged).map { ($0.name, $0) }) { first, _ in
            first
        }
    }

    // MARK: The store

    private func updateStore(_ index: Int) {
        guard let slot = observer.slot(of: outcomes[index].site) else { return }
        func take(_ step: SiteStep, _ body: (SiteStatus) throws -> Bool) {
            do {
                guard try body(outcomes[index].status) else { return }
            } catch {
                slot.notice(CommandFailure(error))
                fail(index, at: step, CommandFailure(error))
            }
            observeAgain(index)
        }
        if outcomes[index].status.steps.contains(.restore) { take(.restore) { try restore($0, slot) } }
        if asksCA(outcomes[index].status) { take(.renew) { try renew($0, slot) } }
    }

    private func restore(_ status: SiteStatus, _ slot: SlotView) throws -> Bool {
        guard var chain = status.observation.restorableChain else { return false }
        let isInstalled = chain.publicKeyInfo == status.observation.installed?.publicKeyInfo
        guard let name = (isInstalled ? status.observation.installedKeyName : nil) ?? status.observation.keyName,
            let key = try slot.version(of: name, for: chain)
        else { return false }
        if name != status.site.name { chain.setKeyName(name) }
        let original = status.observation.newOriginal?.file
        chain.notes.isRestored = status.observation.storedChain == nil || original != nil ? nil : true
        try status.site.store?.write(chain, name: name, key: key, slot.kms())
        let action = original.map { "copied \(chain.summary), from \($0)" } ?? "restored \(chain.summary),"
        Output.note("\(status.site.name): \(action) to the chain file")
        return true
    }

    private func canRenew(_ status: SiteStatus) -> Bool {
        let isBlocked = (status.isBroken || status.isUnused) && status.preventsRenewal && status.steps.isEmpty
        // The old key's failure is a reason for a move.
        return move != nil || (status.observation.keys != nil && !isBlocked)
    }

    /// Only the CA knows whether it wants an early renewal.
    private func asksCA(_ status: SiteStatus) -> Bool {
        guard options.ordersCertificates, !renewalDeadline.isOver, canRenew(status) else { return false }
        if status.observation.renewalFacts?.hasFailedCheck == true { return true }
        let last = status.observation.attempts
        let isStale = !(now - 3_600...now).contains(last.checkedAtCA)
        return status.steps.contains(.renew) || options.checksAll || last.hasRenewalFailed || isStale
    }

    /// Returns whether the site's status can have changed.
    private func renew(_ status: SiteStatus, _ slot: SlotView) throws -> Bool {
        let site = status.site
        var settings = options.renewal
        if settings.names.isEmpty {
            // The chain may be lost, or be for a key that the KMS no longer has.
            let chain = status.observation.storedChain ?? status.observation.installed
            settings.names = chain?.names ?? site.hosts.filter(\.isCertifiable).map(AlternativeName.init(text:))
        }
        observer.record[site].checkedAtCA = now
        let renewal = Renewal(try jobs.job(for: site, connect: slot.kms), settings)
        defer {
            let start = observer.record[site].caOutageStart ?? now
            observer.record[site].caOutageStart = renewal.advice.outage == nil ? nil : start
        }
        return try renewal.run() || status.state != .ok
    }

    // MARK: The server

    /// - Parameter indices: the sites of NGINX, or those of one other program.
    private func updateServer(of indices: [Int]) throws {
        let pending = indices.filter { outcomes[$0].depth == .full && outcomes[$0].status.nginxStep != nil }
        guard !pending.isEmpty else { return }
        let update = ServerUpdate(observer, allowsDowngrade: options.renewal.allowsDowngrade)
        let results = try update.run(pending.map { outcomes[$0].status })
        let current = try refreshedSites()
        for index in pending {
            let status = outcomes[index].status
            switch results[status.site.name] {
            case .failure(let failure)?: fail(index, at: status.nginxStep ?? .deploy, failure)
            case .success(.unchanged)?, nil: break
            case .success?: outcomes[index].completed = status.nginxStep
            }
            observeAgain(index, as: current[status.site.name])
        }
        // The reload can also have repaired a site that had no step.
        for index in Set(indices).subtracting(pending)
        where outcomes[index].status.observation.served.cause != nil {
            observeAgain(index)
        }
    }

    private func recordMoves() throws {
        let oldKeys = try KeyMove.record(outcomes.map(\.status), observer.inventory.nginx)
        guard !oldKeys.isEmpty else { return }
        let current = try refreshedSites()
        for index in outcomes.indices {
            guard let old = oldKeys[outcomes[index].site.name], let site = current[outcomes[index].site.name] else {
                continue
            }
            observeAgain(index, as: site)
            let advice =
                ". Once no server uses the old one, run as the administrator: kmsctl key disable \(old.shellWord)"
            Output.note(
                "\(site.name) now uses the key \"\(site.key ?? "")\" instead of \"\(old)\""
                    + (move == nil ? "" : advice))
        }
    }

    private func forgetRemovedSites() {
        do {
            let names = try RemovedSites.forget(among: outcomes.map(\.status), observer)
            outcomes.removeAll { names.contains($0.site.entry?.name ?? $0.site.name) }
        } catch {
            failure = CommandFailure(error)
        }
    }

    private func updateChallenges() -> [String: ServerReport.Challenges] {
        do {
            let update = try ChallengeUpdate(observer).run()
            configuredFiles = (configuredFiles + update.changedFiles).unique
            for index in outcomes.indices where outcomes[index].status.observation.challengeGap != nil {
                outcomes[index].status = observer.status(of: outcomes[index].site, outcomes[index].depth)
            }
            // No served site has this state, and a site's first order would wait in vain.
            if let gap = update.gap, !outcomes.contains(where: { $0.status.state == .challengeUnanswered }) {
                // An adoption has done its work, even if the server's configuration is still to come.
                if options.isAdoption { Output.note("warning: \(gap.sentence)") } else { failure = gap }
            }
            return update.challenges
        } catch {
            let cause = CommandFailure(error)
            failure = CommandFailure(
                cause.code, "cannot answer the renewer's challenges: \(cause.message)", remedy: cause.remedy)
            return [:]
        }
    }

    /// Tests whether NGINX would start again.
    private func testStart() -> Result<Void, CommandFailure>? {
        let inventory = observer.inventory
        guard inventory.nginx.program != nil, inventory.sites.contains(where: \.isManaged) else { return nil }
        do {
            let last = observer.record.startTest.take()
            let test = StartTest(inventory: inventory, now: now)
            let hasReloaded = outcomes.contains { $0.completed != nil } && outcomes.allSatisfy { $0.failure == nil }
            observer.record.startTest = try hasReloaded ? test.pass() : test.run(after: last)
            observer.record.starts = true
            return .success(())
        } catch {
            // The metrics blame one site's file only on that site.
            if !outcomes.contains(where: \.status.preventsStart) {
                observer.record.starts = false
                failure = failure ?? CommandFailure(error)
            }
            return .failure(CommandFailure(error))
        }
    }

    private func save() throws {
        for outcome in outcomes { observer.record.remember(outcome.status, outcome.depth) }
        let lastFile = observer.record.metricsFile.flatMap { PrivateFile.exists($0) ? $0 : nil }
        observer.record.metricsFile = options.metricsFile.map(Target.absolute) ?? lastFile
        if !options.checksAll {
            (observer.record.lastRun, observer.record.turn) = (now, (observer.record.turn ?? 0) &+ 1)
        }
        let inventory = observer.inventory
        let isInGroup = inventory.hasServerFile || inventory.sitesAndServices.contains(where: \.isManaged)
        try observer.record.save(isInGroup ? inventory.sitesAndServices.filter(\.usesKMS) : [], observer.host.nginx)
    }
}

extension Inventory {
    /// The sites of a sync. A server name also selects its services.
    package func syncedSites(named names: [String] = []) throws -> [Site] {
        let managed = sitesAndServices.filter(\.isManaged)
        return try managed.named(names, what: "site that kmsctl manages", hint: " See `kmsctl nginx status`.")
    }
}

extension String {
    /// Whether a certificate can have this server name, unlike a regular expression or `localhost`.
    fileprivate var isCertifiable: Bool { contains(".") && HostName.parse(String(trimmingPrefix("*."))) != nil }
}
