// SPDX-License-Identifier: Apache-2.0
import CommandSupport
import KMSChains
import KMSFleet
import KMSNginx
import KMSRenewal
import KMSServing
import KMSSupport

/// `kmsctl nginx sync`: a sync, the run of this server's renewer, and another sync for what that has changed.
///
/// Only the syncs hold the machine's lock, so a slow CA delays no deployment and no rollback.
package final class RenewingSync {
    /// The latest sync. Its outcomes also have what the earlier ones have deployed.
    package private(set) var last: SiteSync?
    /// What the machine needs before its sites are chosen. It runs once, with the lock.
    package var prepare: () throws -> Void = {}
    /// The timer starts no second run, so long orders are interrupted by a sync after this time.
    package var syncMilliseconds: Int = Int(FleetClock.reportInterval) * 1_000

    private let machine: Machine
    private var options: SiteSync.Options
    private let request: Renewal.Options
    private let choose: () throws -> [InstalledSite]

    private var asksForOrder: Bool { request.isForced || !request.names.isEmpty }

    /// - Parameter sites: chooses among the machine's sites, whenever it has been read.
    package init(
        _ machine: Machine, _ options: SiteSync.Options, request: Renewal.Options = Renewal.Options(),
        sites: @escaping () throws -> [InstalledSite]
    ) {
        self.machine = machine
        self.options = options
        self.options.allowsDowngrade = request.allowsDowngrade
        self.request = request
        choose = sites
    }

    /// Returns each site's status, and the steps that `run` would take. It changes nothing, and does not ask the CA.
    package func plan() throws -> [(status: SiteStatus, steps: [SiteStep])] {
        try machine.whileLocked {
            let sites = try begin()
            let sync = SiteSync(machine, options: options)
            last = sync
            return try sync.plan(sites).map { status in
                let seen = status.observation
                if let failure = request.droppedNames(of: seen.storedChain) { throw failure }
                let isMoved = request.newKey != nil && request.newKey != seen.keyName
                let lacksNames = !Set(seen.storedChain?.names ?? []).isSuperset(of: request.names)
                let isAsked = request.isForced || isMoved || lacksNames
                let steps = isAsked && turn(of: status) == .now ? [.renew] : status.steps
                return (status, steps.contains(where: \.changesStore) ? (steps + [.deploy]).unique : steps)
            }
        }
    }

    package func run() throws -> SiteSync {
        let first = try machine.whileLocked { try sync(begin()) }
        options.renewals = try renew(after: first)
        guard first.outcomes.contains(where: isOutdated) else { return last ?? first }
        return try machine.whileLocked { try sync(choose()) }
    }

    /// Returns the chosen sites, if the request suits them.
    private func begin() throws -> [InstalledSite] {
        try prepare()
        let sites = try choose()
        guard asksForOrder || request.newKey != nil else { return sites }
        let sync = SiteSync(machine, options: options)
        let meant = sync.leaders(among: sites)
        let other = meant.first { !$0.isSelfRenewed }
        if asksForOrder, let other { throw other.notSelfRenewed }
        guard let move = request.newKey.map(KeyMove.init) else { return sites }
        // An order names the new key in the chain file. Any other site gets its certificate from its operator.
        if other == nil { try move.check(meant, sync.observer) } else { options.move = move }
        return sites
    }

    private func sync(_ sites: [InstalledSite]) throws -> SiteSync {
        let earlier = last
        let sync = SiteSync(machine, options: options)
        // One that fails must not hide what an earlier one has deployed.
        last = earlier ?? sync
        _ = try sync.run(sites)
        last = sync
        guard let earlier else { return sync }
        sync.configuredFiles = (earlier.configuredFiles + sync.configuredFiles).unique
        let completed = Dictionary(earlier.outcomes.map { ($0.site.name, $0.completed) }) { first, _ in first }
        for outcome in sync.outcomes where outcome.completed == nil {
            outcome.completed = completed[outcome.site.name].flatMap(\.self)
        }
        return sync
    }

    /// A command that has the machine's lock may be waiting for this order, so this must not wait for that command.
    private func syncDuringOrder() {
        do {
            _ = try machine.whileLocked(waits: false) { try sync(choose()) }
        } catch {
            Output.note("warning: no sync during the order. \(CommandFailure(error).sentence)")
        }
    }

    private func turn(of status: SiteStatus) -> RenewalTask.Turn {
        guard status.site.isSelfRenewed else { return .never }
        // The old key's failure is a reason for a move.
        if request.newKey != nil || (options.checksAll && status.isRenewable) { return .now }
        return status.renewalTurn
    }

    /// Returns the outcome of each site that the renewer has worked on.
    private func renew(after sync: SiteSync) throws -> [String: RenewerRun.Outcome] {
        let byTurn = Dictionary(grouping: sync.outcomes.map(\.status), by: turn)
        let statuses = byTurn[.now, default: []] + byTurn[.routine, default: []]
        guard !statuses.isEmpty else { return [:] }
        var renewer = ServerRenewer(try machine.nginx.nginx, machine.settings)
        var nextSync = Deadline(milliseconds: syncMilliseconds)
        renewer.whileWaiting = { [self] in
            guard nextSync.isOver else { return }
            syncDuringOrder()
            nextSync = Deadline(milliseconds: syncMilliseconds)
        }
        var outcomes: [RenewerRun.Outcome] = []

        // The outage of one slot's KMS ends only its own run.
        for label in statuses.map(\.site.slot).unique {
            guard let slot = sync.observer.slot(labeled: label) else { continue }
            let tasks = statuses.filter { $0.site.slot == label }.map {
                renewer.task(for: $0, request, turn: turn(of: $0), connect: slot.kms)
            }
            let run = RenewerRun { tasks }

            // The site that has met the outage has its failure.
            try? run.run()
            outcomes += run.outcomes.filter { $0.advice != nil || $0.failure != nil }
        }
        return Dictionary(outcomes.map { ($0.key, $0) }) { first, _ in first }
    }

    /// Whether the renewer has changed what the first sync has found.
    private func isOutdated(_ outcome: SiteSync.Outcome) -> Bool {
        guard let renewal = options.renewals[outcome.site.name] else { return false }
        let seen = outcome.status.observation
        let hadTrouble = outcome.status.state != .ok || seen.attempts.failure != nil || seen.lastRenewal?.failure != nil
        let hasOutageChanged = (renewal.advice?.outage == nil) != (seen.attempts.caOutageStart == nil)
        return hadTrouble || hasOutageChanged || renewal.failure != nil || renewal.chain?.der != seen.storedChain?.der
    }
}
