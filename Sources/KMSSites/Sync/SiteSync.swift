// SPDX-License-Identifier: Apache-2.0
import CommandSupport
import FortanixAPI
import KMSAdmin
import KMSChains
import KMSModel
import KMSNginx
import KMSSupport

/// One run of `kmsctl nginx sync`: it renews and deploys all sites, with one login per slot and one reload.
///
/// The listing and the local files show which sites have changed. A fixed number of the others is checked in turn, for
/// what only the CA, a handshake or a single lookup shows.
package final class SiteSync {
    package struct Event {
        package let site: String
        package let file: String
        /// The new chain that is served.
        package let result: Result<CertificateChain?, CommandFailure>
    }

    private typealias Job = (site: SyncSite, deployment: Deployment)

    private let nginx: LocalNginx
    private let server: WebServer
    private let uses: CertificateUses
    private let rules: CertificateRules
    private let renewer: SiteRenewer
    private let options: Renewal.Options
    private var state: SyncState
    /// Later renewals wait for the next run, so that the finished ones are deployed.
    private let renewalDeadline: Deadline = Deadline(milliseconds: 600_000)

    private static var maxRoutineChecks: Int { 16 }

    package init(_ nginx: LocalNginx, options: Renewal.Options, metricsFile: String?) throws {
        (self.nginx, self.options, server, uses) = (nginx, options, nginx.server, CertificateUses(nginx.configuration))
        rules = try CertificateRules()
        renewer = try SiteRenewer(nginx, rules: rules)
        state = SyncState(nginx)
        state.metricsFile =
            metricsFile.map(Target.absolute) ?? state.metricsFile.flatMap { PrivateFile.exists($0) ? $0 : nil }
    }

    /// Returns what has changed or failed.
    package func run(sites names: [String], _ connection: ConnectionOptions) throws -> [Event] {
        let all = try SyncSite.all(nginx)
        let sites = try all.selected(
            by: names, what: "site with renewal", hint: " `kmsctl nginx adopt --acme-email` adds renewal."
        ) {
            [$0.name] + ($0.served?.names.map(\.text) ?? [])
        }
        var jobs: [Job] = []
        for (slot, sites) in Dictionary(grouping: sites, by: \.slot)
        where connection.slot == nil || connection.slot == slot {
            do {
                jobs += try renew(sites, isNamed: !names.isEmpty, SharedSession(slot: slot, connection))
            } catch {
                for site in sites { site.deployment = .failure(CommandFailure(error)) }
            }
        }
        // The per-site agents lock this directory.
        let shared = Path.parent(of: nginx.directory)
        if Path.isTaken(shared + "/.kmsctl.lock"), shared != nginx.lockDirectory.realPath {
            try DirectoryLock.holding(shared, isInherited: false) { deploy(jobs) }
        } else {
            deploy(jobs)
        }
        for (site, deployment) in jobs { site.served = deployment.served }
        checkFallbacks(of: jobs.map(\.site), connection)
        for site in sites { state[site].hasDeploymentFailed = (try? site.deployment.get()) == nil }
        try state.save(all, nginx)
        return sites.filter { $0.failure != nil || (try? $0.deployment.get()) != .unchanged }.map {
            Event(site: $0.name, file: $0.file, result: $0.failure.map { .failure($0) } ?? .success($0.served))
        }
    }

    private func checkFallbacks(of sites: [SyncSite], _ connection: ConnectionOptions) {
        for (slot, sites) in Dictionary(grouping: sites.filter { $0.failure == nil }, by: \.slot) {
            var connection = connection
            connection.slot = slot
            guard let fallback = FallbackSlot(of: try? connection.target(for: .module).slot, connection) else {
                continue
            }
            for site in sites {
                do { try fallback.check(site.served, ofKey: site.key) } catch {
                    site.deployment = .failure(CommandFailure(error))
                }
            }
        }
    }

    /// Renews the sites of one slot that are due, and returns those to deploy.
    private func renew(_ sites: [SyncSite], isNamed: Bool, _ session: SharedSession) throws -> [Job] {
        let kms = try session.get()
        let listing =
            kms.hasPagedInventory
            ? Dictionary(try kms.inventory().map { ($0.name ?? "", $0) }) { first, _ in first } : nil
        let now = rules.now
        func isStale(_ time: Int64) -> Bool { !(now - 3_600...now).contains(time) }
        func age(_ site: SyncSite) -> Int64 { state[site].checked > now ? 0 : state[site].checked }
        var (jobs, routineChecks): ([Job], Int) = ([], 0)
        for site in sites.sorted(by: { age($0) < age($1) }) {
            if let obstacle = site.obstacle {
                site.deployment = .failure(obstacle)
                continue
            }
            let last = state[site]
            let due = site.local.flatMap { try? ServerCertificate($0.certificates, rules: rules).renewalTime } ?? .max
            let isUrgent =
                isNamed || last.hasRenewalFailed || site.hasKeyChanged(in: listing)
                || (due <= now && (last.checkedAtCA < due || isStale(last.checkedAtCA)))
            if !isUrgent, !last.hasDeploymentFailed, site.served?.validity.contains(now) == true,
                !site.hasChainChanged(in: listing, kms)
            {
                guard routineChecks < Self.maxRoutineChecks, listing == nil || isStale(last.checked) else { continue }
                routineChecks += 1
            }
            if let adopted = site.adopted, isUrgent || isStale(last.checkedAtCA) {
                guard !renewalDeadline.isOver else { continue }
                do {
                    try renewer.withRenewal(of: adopted, options, session: session) {
                        if try $0.run() { site.local = $0.current }
                    }
                } catch {
                    site.renewalFailure = CommandFailure(error)
                }
                (state[site].checkedAtCA, state[site].hasRenewalFailed) = (now, site.renewalFailure != nil)
                if let failure = site.renewalFailure, failure.endsRun { throw failure }
            }
            state[site].checked = now
            let deployment = Deployment(
                key: site.key, store: site.store, output: site.file, server: server, rules: rules, connect: session.get)
            deployment.allowsDowngrade = options.allowsDowngrade
            jobs.append((site, deployment))
        }
        return jobs
    }

    private func deploy(_ jobs: [Job]) {
        // After an outage, the other sites of that slot do not wait for their own timeouts.
        var outages: [String?: CommandFailure] = [:]
        let changed = jobs.filter { site, deployment in
            do {
                if let outage = outages[site.slot] { throw outage }
                return try deployment.prepare(uses)
            } catch {
                let failure = CommandFailure(error)
                site.deployment = .failure(failure)
                if failure.endsRun { outages[site.slot] = failure }
                return false
            }
        }
        guard !changed.isEmpty else { return }
        do {
            let hasPassed = try Deployment.activate(changed.map(\.deployment), in: server)
            for (site, deployment) in changed { site.deployment = deployment.result }
            // One file that NGINX rejects must not hold back the others.
            guard !hasPassed, changed.count > 1, (try? server.test()) != nil else { return }
            deploy(Array(changed.prefix(changed.count / 2)))
            deploy(Array(changed.dropFirst(changed.count / 2)))
        } catch {
            for job in changed { job.site.deployment = .failure(CommandFailure(error)) }
        }
    }
}
