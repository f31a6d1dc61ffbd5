// SPDX-License-Identifier: Apache-2.0
import CommandSupport
import FortanixAPI
import KMSAdmin
import KMSChains
import KMSNginx
import KMSSupport
import OpenSSLCrypto

/// Takes the steps of several sites that change what one server loads, with one test and one reload.
final class ServerUpdate {
    private typealias Job = (site: Site, slot: SlotView, deployment: Deployment)

    private let observer: Observer
    private let allowsDowngrade: Bool
    private var nginx: LocalNginx { observer.inventory.nginx }
    private var results: [String: Result<Deployment.Outcome, CommandFailure>] = [:]

    init(_ observer: Observer, allowsDowngrade: Bool) {
        self.observer = observer
        self.allowsDowngrade = allowsDowngrade
    }

    /// Returns the result of each site by its name.
    func run(_ statuses: [SiteStatus]) throws -> [String: Result<Deployment.Outcome, CommandFailure>] {
        if let service = statuses.first?.site.service { return run(statuses, of: service) }
        let byStep = Dictionary(grouping: statuses, by: \.nginxStep)
        if statuses.contains(where: { Path.parent(of: $0.site.keyFile) == nginx.directory }) {
            try Transaction(nginx.server).makeDirectory(nginx.directory)
        }
        // No test passes while a reference is missing, so these come first and are never rolled back.
        let referenced = (byStep[.writeReference] ?? []).filter { status in
            attempt([status.site]) { try writeReference(status) }
        }
        try nginx.excludingAgents { deploy(statuses.compactMap(job), in: Transaction(nginx.server)) }
        try recordOriginals(byStep[.deployOriginal] ?? [])
        if !referenced.isEmpty {
            attempt(referenced.map(\.site)) {
                try nginx.excludingAgents { try Transaction(nginx.server).testAndReload(nginx) }
            }
        }
        return results
    }

    private func run(_ statuses: [SiteStatus], of program: Service) -> [String: Result<
        Deployment.Outcome, CommandFailure
    >] {
        // Without the provider, a reload can end the program.
        let byUse = Dictionary(grouping: statuses) { status in
            guard let service = status.site.service, service.isPending else { return true }
            return status.observation.installed != nil && !status.observation.needsRestart
        }
        for job in (byUse[false] ?? []).compactMap(job) {
            attempt([job.site]) { try job.deployment.install() }
        }
        let transaction = Transaction(program.server)
        deploy((byUse[true] ?? []).compactMap(job), in: transaction)
        for case (let site, let service?) in statuses.map({ ($0.site, $0.site.service) }) where service.isPending {
            guard case .failure(var failure)? = results[site.name], failure.code == .unreachable else { continue }
            failure.remedy = "Set the lines that `\(service.command)` prints, and restart \(service.program)."
            results[site.name] = .failure(failure)
        }
        // A program has no test. If it has rejected the file, it would not start with it either.
        for status in byUse[true] ?? [] where status.observation.hasSigned {
            let file = status.site.keyFile
            guard case .failure(var failure)? = results[status.site.name],
                PrivateFile.exists(Transaction.backup(of: file))
            else { continue }
            _ = try? transaction.rollBack(only: [file])
            if !PrivateFile.exists(Transaction.backup(of: file)) { failure.message += "; it was rolled back" }
            results[status.site.name] = .failure(failure)
        }
        return results
    }

    /// Records the result of `body` for these sites, and returns whether it succeeded.
    @discardableResult
    private func attempt(_ sites: [Site], _ body: () throws -> Void) -> Bool {
        let result = Result(catching: body).map { Deployment.Outcome.deployed }.mapError { CommandFailure($0) }
        for site in sites { results[site.name] = result }
        return (try? result.get()) != nil
    }

    /// Returns nil unless the site's step is a deployment.
    private func job(for status: SiteStatus) -> Job? {
        let site = status.site
        let found: Job? =
            switch status.nginxStep {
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
        // What NGINX serves may be better than an expired or outdated chain.
        if status.observation.hasUnknownSurvivor, status.observation.storedChain?.isPlaceholder != true {
            found?.deployment.fillsGap = false
        }
        return found
    }

    /// Notes which content of the original files is deployed, so that only their next change is a step.
    private func recordOriginals(_ statuses: [SiteStatus]) throws {
        let deployed = statuses.filter { (try? results[$0.site.name]?.get()) != nil }
        guard !deployed.isEmpty else { return }
        var list = try SiteList(nginx)
        let positions = Dictionary(zip(list.sites.map(\.name), 0...)) { first, _ in first }
        for status in deployed {
            guard let index = status.site.entry.flatMap({ positions[$0.name] }),
                let (chain, file) = status.observation.newOriginal
            else { continue }
            if status.site.hasCombinedFile { list.sites[index].certificate = chain.fingerprint }
            // A file that has changed again stays new.
            let digest = SiteFiles.digest(ofFile: file)
            guard (try? CertificateChain(file: file))?.leaf.der == chain.leaf.der else { continue }
            for (position, edit) in list.sites[index].edits.enumerated() where !edit.isOfKey && edit.source == file {
                list.sites[index].edits[position].certificateDigest = digest
            }
        }
        try list.save(nginx, in: Transaction(nginx.server))
    }

    private func job(for site: Site, file: String, store: ChainStore?, key: String? = nil) -> Job? {
        guard let slot = observer.slot(of: site), let key = key ?? site.key, let store else { return nil }
        let deployment = Deployment(
            key: key, store: store, output: file, server: site.service?.server ?? nginx.server,
            rules: observer.host.rules, connect: slot.kms)
        deployment.allowsDowngrade = allowsDowngrade
        deployment.fillsGap = true
        return (site, slot, deployment)
    }

    private func deploy(_ jobs: [Job], in transaction: Transaction) {
        let changed = jobs.filter { job in
            do {
                return try job.deployment.prepare(
                    job.site.service == nil ? observer.inventory.uses : nil, in: transaction)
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
        // One file that NGINX rejects must not hold back the others.
        guard !hasPassed, changed.count > 1, (try? transaction.test()) != nil else { return }
        deploy(Array(changed.prefix(changed.count / 2)), in: Transaction(nginx.server))
        deploy(Array(changed.dropFirst(changed.count / 2)), in: Transaction(nginx.server))
    }

    private func writeReference(_ status: SiteStatus) throws {
        let site = status.site
        // Otherwise NGINX only has to load it.
        guard status.observation.defect != nil else { return }
        guard let slot = observer.slot(of: site), let chain = status.observation.installed, let name = site.key else {
            throw CommandFailure.keyMismatch
        }
        let key = try slot.version(of: name, for: chain) ?? slot.kms().key(for: chain, ofSite: name).key
        guard let reference = try slot.kms().view(key).reference() else { throw CommandFailure.keyMismatch }
        // Only a lone certificate decides on the version. Another one may still need the old reference.
        guard site.store != nil || PrivateFile.isMissingOrEmpty(site.keyFile) else { throw CommandFailure.keyMismatch }
        try Transaction(nginx.server).write(Array(reference.utf8), to: site.keyFile)
    }
}

extension SiteStatus {
    var nginxStep: SiteStep? { steps.first { !$0.changesStore } }
}
