// SPDX-License-Identifier: Apache-2.0
import CommandSupport
import KMSAdmin
import KMSChains
import KMSFleet
import KMSHealth
import KMSRenewal
import KMSSupport
import OpenSSLCrypto

/// Deploys the stored chains: it observes each site, takes the steps of its status, and observes it again.
///
/// The listing and the local files show which sites have changed. The others take turns, for what only a handshake
/// or a single lookup shows.
package final class SiteSync {
    package struct Options {
        /// Moves a site to another key, for which its operator has a certificate.
        package var move: KeyMove?
        package var allowsDowngrade: Bool = false
        /// What this server's renewer has done since the last sync, by the sites' names.
        package var renewals: [String: RenewerRun.Outcome] = [:]
        /// Whether each site gets a full check, as when the operator has named it.
        package var checksAll: Bool = false
        /// Whether handshakes also cover the sites' further names and addresses.
        package var checksListeners: Bool = true
        /// Whether it also follows the group's renewer, and sends its report. That needs all slots.
        package var coversGroup: Bool = true
        package var metricsFile: String?
        package var isAdoption: Bool = false
        /// Whether the servers that follow others get the same sites in this run.
        package var coversFollowers: Bool = true

        package init() {}

        /// The sync with which a command deploys what it has stored.
        package static var deployment: Options {
            var options: Options = Options()
            options.checksAll = true
            options.checksListeners = false
            return options
        }

    }

    package final class Outcome {
        package fileprivate(set) var status: SiteStatus
        package let depth: Observer.Depth
        /// The step that changed what the server has loaded.
        package var completed: SiteStep?
        /// A step can fail although the site is well, as with `--force`.
        fileprivate var error: CommandFailure?

        fileprivate init(_ status: SiteStatus, _ depth: Observer.Depth) {
            self.status = status
            self.depth = depth
        }

        package var site: InstalledSite { status.site }

        /// Why the site was not deployed or renewed.
        package var failure: CommandFailure? {
            // A file that this run has written lets the server start.
            let awaitsStart = status.state == .nginxStopped && completed != nil
            return status.isBroken && !awaitsStart ? status.problem : error
        }
    }

    /// A failure that concerns no single site.
    package private(set) var failure: CommandFailure?
    /// The files of the servers' configurations that the run has changed.
    package var configuredFiles: [String] = []
    package var outcomes: [Outcome] = []
    /// What a server could not prepare for single sites, by their names.
    package var obstacles: [String: CommandFailure] = [:]
    package let observer: Observer
    package let options: Options

    private var move: KeyMove? { options.move }
    package var now: Int64 { observer.host.rules.now }
    private var machine: Machine { observer.machine }
    private var record: SyncState { machine.state }

    package init(_ machine: Machine, options: Options) {
        observer = Observer(machine)
        self.options = options
        if options.checksListeners {
            observer.listenerLimit = options.checksAll ? .max : Observer.routineListenerLimit
        }
        if options.coversGroup, !options.isAdoption {
            observer.restartWait = RestartWait(seconds: machine.settings.restartSeconds)
        }
    }

    /// Returns each site's status, whose steps `run` would take. It changes nothing.
    package func plan(_ sites: [InstalledSite]) throws -> [SiteStatus] {
        try move?.check(leaders(among: sites), observer)
        for server in machine.servers { _ = try observe(chosen(among: sites, of: server), of: server) }
        failure = machine.failedServers.first?.cause
        return outcomes.map(\.status)
    }

    /// The `configuredFiles` that `run` would have.
    package func plannedFiles() throws -> [String] {
        try machine.servers.filter { _ in options.coversGroup }.flatMap { try $0.plannedFiles(observer) }
    }

    package func run(_ sites: [InstalledSite]) throws -> [Outcome] {
        try move?.check(leaders(among: sites), observer)
        recordRenewals(of: sites)
        for server in machine.servers where !server.followsOthers { try sync(server, among: sites) }
        syncFollowers(among: sites)
        if machine.unreadable.isEmpty { attempt { try observer.formerKeys.keep(forSites: machine.installations) } }
        for server in machine.servers where options.coversGroup { server.followGroup(in: self) }
        var reporter = SyncReporter(observer: observer, failure: failure)
        if options.coversGroup { reporter.start = testStarts() }
        let others = options.coversGroup ? observeOtherSites() : []
        remember()
        if options.coversGroup { reporter.send(outcomes.map(\.status), others: others) }
        do {
            try record.save(withMetricsOf: machine.installations)
        } catch {
            if options.coversGroup { machine.report(Finding(.runFailed, error)) }
            throw error
        }
        failure = machine.failedServers.first?.cause ?? failure
        return outcomes
    }

    /// Makes `failure` the run's, unless it has one.
    package func fail(with failure: CommandFailure) { self.failure = self.failure ?? failure }

    private func attempt(_ body: () throws -> Void) {
        do { try body() } catch { fail(with: CommandFailure(error)) }
    }

    // MARK: One server

    /// None waits for another's reload or handshake.
    private func syncFollowers(among sites: [InstalledSite]) {
        let followers = machine.servers.filter(\.followsOthers)
        let start = outcomes.count
        machine.turns.run(followers.map { server in { self.attempt { try self.sync(server, among: sites) } } })
        outcomes[start...].sort { $0.site.server.text < $1.site.server.text }
    }

    /// Each server has its own transactions, so that its failure reaches no other.
    private func sync(_ server: any Server, among all: [InstalledSite]) throws {
        var preparation: (any Error)?
        do {
            if server.followsOthers, outcomes.contains(where: { $0.completed != nil }) { try server.refresh() }
            try server.prepare(chosen(among: all, of: server), in: self)
        } catch {
            preparation = error
        }
        let own = try observe(chosen(among: all, of: server), of: server)
        func fail(_ error: any Error) {
            for outcome in own where outcome.depth == .full { self.fail(outcome, at: .deploy, CommandFailure(error)) }
            self.fail(with: CommandFailure(error))
        }
        do {
            try writeSurvivors(among: own, of: server)
            try observer.formerKeys.noteReturns(among: own.map(\.status), of: server)
            for outcome in own where outcome.depth == .full {
                // Only the renewer's next result ends its failure.
                let isOfRenewer = outcome.site.isSelfRenewed && record[outcome.site].failure?.step == .renew
                if !isOfRenewer { record[outcome.site].failure = nil }
                if outcome.status.steps.contains(.restore) { restoreChainFile(of: outcome) }
            }
            for outcome in own {
                if let failure = options.renewals[outcome.site.name]?.failure {
                    self.fail(outcome, at: .renew, failure)
                }
            }
            preparation.map(fail)
            for outcome in own {
                guard let obstacle = obstacles[outcome.site.name] else { continue }
                self.fail(outcome, at: .deploy, obstacle)
                self.fail(with: obstacle)
            }
            try update(server, for: own)
            try server.record(own, in: self)
        } catch {
            fail(error)
        }
    }

    /// A server that follows others also has the sites with a key of theirs.
    private func chosen(among sites: [InstalledSite], of server: any Server) -> [InstalledSite] {
        let own = sites.filter { $0.server == server.name }
        guard server.followsOthers else { return own }
        let names = Set(own.map(\.name))
        let keys = Set((sites + outcomes.map(\.site)).filter(leads).map(\.key))
        return server.installations.filter {
            options.coversFollowers && (names.contains($0.name) || keys.contains($0.key))
        }
    }

    private func leads(_ site: InstalledSite) -> Bool { machine.server(of: site)?.followsOthers != true }

    /// The sites that an option means. A follower's installation is meant only if no other server has the site.
    package func leaders(among sites: [InstalledSite]) -> [InstalledSite] {
        sites.contains(where: leads) ? sites.filter(leads) : sites
    }

    /// Status, the metrics and the report take the renewer's results from the record.
    private func recordRenewals(of sites: [InstalledSite]) {
        for site in sites {
            guard let renewal = options.renewals[site.name] else { continue }
            record[site].failure = renewal.failure.map { SyncState.Failure(at: .renew, $0) }
            guard let advice = renewal.advice else { continue }
            let start = record[site].caOutageStart ?? now
            record[site].caOutageStart = advice.outage == nil ? nil : start
        }
    }

    /// Each later step compares with the site's file, so a lost one first gets the served chain back.
    private func writeSurvivors(among own: [Outcome], of server: any Server) throws {
        let transaction = FileTransaction()
        var written: [Outcome] = []
        for outcome in own {
            guard let (chain, reference) = outcome.status.observation.survivor else { continue }
            try transaction.makeDirectory(Path.parent(of: outcome.site.keyFile))
            try transaction.write(Array(reference.utf8) + chain.pem(), to: outcome.site.keyFile)
            Output.note("\(outcome.site.keyFile) was lost, and has the served certificate again (\(chain.summary))")
            written.append(outcome)
        }
        try observeAgain(written, afterChangeOf: server)
    }

    private func update(_ server: any Server, for own: [Outcome]) throws {
        let byNeed = Dictionary(grouping: own) { $0.depth == .full && $0.status.serverStep != nil }
        guard let pending = byNeed[true] else { return }
        let update = ServerUpdate(server, observer, allowsDowngrade: options.allowsDowngrade)
        try server.install(pending.map(\.status), with: update)
        for outcome in pending {
            switch update.results[outcome.site.name] {
            case .failure(let failure)?: fail(outcome, at: outcome.status.serverStep ?? .deploy, failure)
            case .success(.unchanged)?, nil: break
            case .success?: outcome.completed = outcome.status.serverStep
            }
        }
        // The reload can also have repaired a site that had no step.
        let unserved = (byNeed[false] ?? []).filter {
            $0.status.observation.served.cause != nil || $0.status.observation.listenerFault != nil
        }
        try observeAgain(pending + unserved, afterChangeOf: server)
    }

    package func fail(_ outcome: Outcome, at step: SiteStep, _ failure: CommandFailure) {
        guard outcome.error == nil else { return }
        outcome.error = failure
        record[outcome.site].failure = SyncState.Failure(at: step, failure)
    }

    // MARK: Observing

    private func observe(_ sites: [InstalledSite], of server: any Server) throws -> [Outcome] {
        let move = server.followsOthers ? nil : move
        let sites = move.map { sites.map($0.applied) } ?? sites
        let checks =
            options.checksAll ? sites.map { (observer.status(of: $0, .full), .full) } : observer.checkInTurn(sites)
        let own = checks.map { Outcome($0.0, $0.1) }
        for outcome in own { try move?.checkCertified(outcome.status) }
        outcomes += own
        return own
    }

    /// The sites that the run has left out, or that kmsctl does not manage. They go into its report.
    private func observeOtherSites() -> [SiteStatus] {
        guard observer.groupSlots.contains(where: \.takesReports) else { return [] }
        let synced = Set(outcomes.map(\.site.certificateFile))
        let others = machine.installations.filter { !$0.isManaged || !synced.contains($0.certificateFile) }
        let checks = observer.checkInTurn(others)
        for (status, depth) in checks where !status.site.isManaged { record.remember(status, depth) }
        return checks.map(\.status)
    }

    package func observeAgain(_ outcome: Outcome, as current: InstalledSite? = nil, _ depth: Observer.Depth = .full) {
        var site = current ?? outcome.site
        if let move, machine.server(of: site)?.followsOthers == false { site = move.applied(to: site) }
        observer.forget(site)
        outcome.status = observer.status(of: site, depth)
    }

    /// Reads the server again, and then these of its sites.
    package func observeAgain(_ changed: [Outcome], afterChangeOf server: any Server) throws {
        guard !changed.isEmpty else { return }
        try server.refresh()
        let current = Dictionary(server.installations.filter(\.isManaged).map { ($0.name, $0) }) { first, _ in first }
        for outcome in changed { observeAgain(outcome, as: current[outcome.site.name]) }
    }

    // MARK: The end of a run

    /// Tests whether each server with a managed site would start again. Returns nil if none has such a test.
    private func testStarts() -> Result<Void, CommandFailure>? {
        var result: Result<Void, CommandFailure>?
        let earlier = record.startTests.take()
        var passes: [String: SyncState.Pass] = [:]
        for server in machine.servers where server.installations.contains(where: \.isManaged) {
            let own = outcomes.filter { $0.site.server == server.name }
            let hasReloaded = own.contains { $0.completed != nil } && own.allSatisfy { $0.failure == nil }
            do {
                let name = server.name.text
                passes[name] = try server.testStart(after: earlier?[name], hasJustPassed: hasReloaded, at: now)
                if passes[name] != nil { result = result ?? .success(()) }
            } catch {
                result = .failure(CommandFailure(error))
                // The metrics blame one site's file only on that site.
                guard !own.contains(where: \.status.preventsStart) else { continue }
                record.starts = false
                fail(with: CommandFailure(error))
            }
        }
        record.startTests = passes
        if case .success? = result { record.starts = true }
        return result
    }

    private func remember() {
        for outcome in outcomes { record.remember(outcome.status, outcome.depth) }
        let lastFile = record.metricsFile.flatMap { PrivateFile.exists($0) ? $0 : nil }
        record.metricsFile = options.metricsFile.map(Target.absolute) ?? lastFile
        if !options.checksAll {
            record.lastRun = now
            record.turn = (record.turn ?? 0) &+ 1
        }
        let sites = machine.isInGroup ? machine.installations.filter(\.usesKMS) : []
        record.keep(sites, andSitesOf: machine.unreadable.filter(\.hasSites).map(\.name))
    }
}
