// SPDX-License-Identifier: Apache-2.0
import CommandSupport
import FortanixAPI
import KMSAdmin
import KMSChains
import KMSSupport
import OpenSSLCrypto

/// Takes the steps of several sites that change what one server loads, with one test and one reload.
package final class ServerUpdate {
    private typealias Job = (site: InstalledSite, slot: SlotView, deployment: Deployment)

    private let server: any Server
    private let observer: Observer
    private let allowsDowngrade: Bool
    /// The result of each site by its name.
    package var results: [String: Result<Deployment.Outcome, CommandFailure>] = [:]

    init(_ server: any Server, _ observer: Observer, allowsDowngrade: Bool) {
        self.server = server
        self.observer = observer
        self.allowsDowngrade = allowsDowngrade
    }

    /// Deploys the sites whose step is a deployment. Returns the transaction, or nil if there is no such site.
    @discardableResult
    package func deploy(_ statuses: [SiteStatus]) -> Transaction? { deploy(statuses.compactMap(job)) }

    /// Only writes these sites' files, for a server that does not use them yet.
    package func write(_ statuses: [SiteStatus]) {
        for job in statuses.compactMap(job) { attempt([job.site]) { try job.deployment.install() } }
    }

    /// Records the result of `body` for these sites, and returns whether it succeeded.
    @discardableResult
    package func attempt(_ sites: [InstalledSite], _ body: () throws -> Void) -> Bool {
        let result = Result(catching: body).map { Deployment.Outcome.deployed }.mapError { CommandFailure($0) }
        for site in sites { results[site.name] = result }
        return (try? result.get()) != nil
    }

    /// Returns nil unless the site's step is a deployment.
    private func job(for status: SiteStatus) -> Job? {
        let site = status.site
        let found: Job? =
            switch status.serverStep {
            case .deploy: job(for: site, file: site.keyFile, store: site.store)
            case .redeploy:
                job(
                    for: site, file: site.keyFile, store: ChainStore(file: site.keyFile),
                    key: status.observation.installedKeyName)
            case .deployOriginal:
                job(
                    for: site, file: site.certificateFile, store: ChainStore(file: status.observation.newOriginal?.file)
                )
            default: nil
            }
        // What the server sends may be better than an expired or outdated chain.
        if status.observation.hasUnknownSurvivor, status.observation.storedChain?.isPlaceholder != true {
            found?.deployment.fillsGap = false
        }
        return found
    }

    private func job(for site: InstalledSite, file: String, store: ChainStore?, key: String? = nil) -> Job? {
        guard let slot = observer.slot(of: site), let key = key ?? site.key, let store else { return nil }
        let deployment = Deployment(
            key: key, store: store, output: file, server: server.target(of: site),
            rules: observer.host.rules.forClient(site.isClient), connect: slot.kms)
        deployment.allowsDowngrade = allowsDowngrade
        deployment.fillsGap = true
        return (site, slot, deployment)
    }

    private func deploy(_ jobs: [Job]) -> Transaction? {
        guard let first = jobs.first else { return nil }
        let transaction = Transaction(server.target(of: first.site))
        deploy(jobs, in: transaction)
        return transaction
    }

    private func deploy(_ jobs: [Job], in transaction: Transaction) {
        let changed = jobs.filter { job in
            do {
                return try job.deployment.prepare(in: transaction)
            } catch {
                job.slot.notice(CommandFailure(error))
                results[job.site.name] = .failure(CommandFailure(error))
                return false
            }
        }
        guard !changed.isEmpty else { return }
        var hasPassed = false
        guard
            attempt(
                changed.map(\.site), { hasPassed = try Deployment.activate(changed.map(\.deployment), in: transaction) }
            )
        else { return }
        for job in changed { results[job.site.name] = job.deployment.result }
        // One file that the server rejects must not hold back the others.
        guard !hasPassed, changed.count > 1, (try? transaction.test()) != nil else { return }
        deploy(Array(changed.prefix(changed.count / 2)), in: Transaction(transaction.server))
        deploy(Array(changed.dropFirst(changed.count / 2)), in: Transaction(transaction.server))
    }

    package func writeReference(_ status: SiteStatus) throws {
        let site = status.site
        // Otherwise the server only has to load it.
        guard status.observation.defect != nil else { return }
        guard let slot = observer.slot(of: site), let chain = status.observation.installed, let name = site.key else {
            throw CommandFailure.keyMismatch
        }
        let key = try slot.version(of: name, for: chain) ?? slot.kms().key(for: chain, ofSite: name).key
        guard let reference = try slot.kms().view(key).reference() else { throw CommandFailure.keyMismatch }
        // Only a lone certificate decides on the version. Another one may still need the old reference.
        guard site.store != nil || PrivateFile.isMissingOrEmpty(site.keyFile) else { throw CommandFailure.keyMismatch }
        try FileTransaction().write(Array(reference.utf8), to: site.keyFile)
    }
}

extension SiteStatus {
    /// The step that changes what its server loads.
    package var serverStep: SiteStep? { steps.first { !$0.changesStore } }
}
