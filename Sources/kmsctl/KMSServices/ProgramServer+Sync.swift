// SPDX-License-Identifier: Apache-2.0
import CommandSupport
import Glibc
import KMSAdmin
import KMSChains
import KMSFleet
import KMSModel
import KMSServing
import KMSSupport
import OpenSSLCrypto

extension ProgramServer {
    struct Run {
        var now: Int64 = 0
        /// Whether the operator has asked for it, so that no earlier failure holds it back.
        var isRequested: Bool = false
        /// Whether the last check has found a listener stopped.
        var wasStopped: Bool = false
        /// By site, the listeners that were running before its deployment.
        var listeners: [String: [ServiceListener]] = [:]
        /// The sites for which a restart has not helped before, and the units that this run has restarted.
        var sparedSites: Set<String> = []
        var restartedUnits: Set<String> = []
        /// Why the program's shared files could not be written.
        var writeFailure: CommandFailure?
    }

    var reloads: Int { controls.values.reduce(0) { $0 + $1.reloads } }
    var hasHung: Bool { controls.values.contains(where: \.hasHung) }

    package func prepare(_ sites: [InstalledSite], in sync: SiteSync) throws {
        guard !sites.isEmpty else { return }
        run.now = sync.now
        run.isRequested = sync.options.checksAll
        for case let service? in sites.map(\.service) {
            do { try ServiceFiles(service: service).write() } catch {
                sync.obstacles[service.name] = CommandFailure(error)
            }
        }
        do { try writeSharedFiles(by: sync.observer) } catch {
            run.writeFailure = CommandFailure(error)
            throw error
        }
    }

    private func writeSharedFiles(by observer: Observer) throws {
        let settings = try programs.settings.get()
        let earlier = credentialSubject
        let credentials = try ProgramCredentials(of: self, settings, observer).update()
        state.sites.formUnion(services.map(\.stem))
        guard !state.lacksCredential, let first = services.first else { return try saveState() }
        let files = ProgramFiles(first, settings, state)
        let replaced = files.outdated(with: credentials).filter(PrivateFile.exists)
        // What the program is owed is recorded first, so that neither a kill nor a failed reload forgets it.
        let isNew = replaced.contains { credentials[$0] != nil } || ![credentialSubject, ""].contains(earlier)
        if isNew { state.owesReload = true }
        try saveState()
        let moved = services.filter { !$0.isPending && !$0.isClient }
        if !moved.isEmpty, replaced.contains(files.settingsFile) {
            for var service in moved {
                service.outdatedRun = currentRun(of: service)
                try service.save(in: FileTransaction())
            }
            try refresh()
            Output.note("the KMS settings have changed. Restart \(name.text), which reads them only at its start")
        }
        try files.write(with: credentials)
        // After a move to another KMS, the running program needs the credential of the earlier one.
        if !services.contains(where: needsRestart) { try files.deleteOtherCredentials() }
    }

    // MARK: Certificates

    package func install(_ statuses: [SiteStatus], with update: ServerUpdate) throws {
        var deployed: [SiteStatus] = []
        for status in statuses {
            guard let facts = status.serviceFacts else { continue }
            let service = facts.service
            run.listeners[service.stem] = facts.listeners.filter { listener in
                !facts.paused.contains(listener.probe.address.text)
                    && !facts.checks.contains { $0.isStopped && $0.probe.address == listener.probe.address }
            }
            if facts.listeners.isEmpty { run.listeners[service.stem] = service.listeners }
            // Without the provider, a reload can end the program. A reload command can also start a stopped one.
            let isUnused = status.observation.installed == nil || facts.needsRestart || state.lacksCredential
            if (service.isPending && isUnused) || facts.isStopped {
                update.write([status])
            } else if state.lacksCredential {
                continue
            } else if let delay = delay(of: service.stem, subject(of: status), service) {
                update.results[status.site.name] = .failure(advised(delay, status))
            } else {
                deployed.append(status)
            }
        }
        let transaction = update.deploy(deployed)
        for status in deployed {
            guard let service = status.site.service else { continue }
            guard case .failure(var failure)? = update.results[status.site.name] else { continue }
            if service.isPending, failure.code == .unreachable { failure.remedy = service.linesRemedy }
            if hasRejectedFile(status, of: service) {
                _ = try? transaction?.rollBack(only: [service.file])
                if !PrivateFile.exists(FileTransaction.backup(of: service.file)) {
                    failure.message += "; it was rolled back"
                }
            }
            failure = noteAttempt(service.stem, subject(of: status), service, failure)
            update.results[status.site.name] = .failure(advised(failure, status))
        }
        try saveState()
    }

    /// A step's failure takes the place of the site's own remedy.
    private func advised(_ failure: CommandFailure, _ status: SiteStatus) -> CommandFailure {
        guard let facts = status.serviceFacts, facts.checks.contains(where: \.hasChain),
            !facts.checks.allSatisfy(\.hasChain)
        else { return failure }
        return CommandFailure(
            failure.code, failure.message, remedy: (failure.remedy ?? "") + " " + facts.listenerRemedy)
    }

    /// A program has no test. If none of its listeners has taken the file, it would not start with it either.
    private func hasRejectedFile(_ status: SiteStatus, of service: Service) -> Bool {
        guard let facts = status.serviceFacts, facts.checks.allSatisfy(\.hasChain), !service.isPending,
            !service.isClient,
            PrivateFile.exists(FileTransaction.backup(of: service.file)),
            let chain = try? CertificateChain(file: service.file)
        else { return false }
        return !facts.checks.contains { ListenerCheck($0.listener, for: chain, control(of: service)).hasChain }
    }

    /// Restarts the units in which a reload has left a listener behind, and returns whether there was one.
    ///
    /// A unit that has ignored the reload at every listener may have a broken configuration, and would not start again.
    func restartUnits(of service: Service, behind checks: [ListenerCheck]) -> Bool {
        guard !service.isPending, !run.sparedSites.contains(service.stem), !checks.allSatisfy(\.hasChain) else {
            return false
        }
        programs.forgetSockets()
        func units(_ checks: [ListenerCheck]) -> Set<String> {
            guard service.unit != nil else { return [] }
            return Set(checks.flatMap { programs.sockets.at($0.probe.address) }.flatMap(\.units))
        }
        let lagging = checks.filter { !$0.hasChain && !$0.isStopped }
        let outdated = lagging.filter { if case .other = $0.served { true } else { false } }
        var chosen = units(lagging).intersection(units(checks.filter(\.hasChain)))
        if service.known?.reloadsEveryListener == false { chosen.formUnion(units(outdated)) }
        chosen.subtract(run.restartedUnits)
        // An old certificate does less harm than a start that fails.
        if !chosen.isEmpty, lagging.count == outdated.count, let file = untriedFile(of: service) {
            Output.note("restart \(service.program) yourself, because \(file) has changed since its start")
            return false
        }
        for unit in chosen.sorted() {
            Output.note(
                "restarting \(unit), because its reload has not reached \(Output.firstFew(lagging.map(\.address).unique))"
            )
            run.restartedUnits.insert(unit)
            do { try control(of: service).restart(unit: unit) } catch {
                Output.note("the restart of \(unit) \(error.reason)")
            }
        }
        return !chosen.isEmpty
    }

    /// A configuration file that neither a start nor a reload has tried.
    private func untriedFile(of service: Service) -> String? {
        let processes = service.sockets(among: programs.sockets).flatMap(\.processIDs).map(String.init)
        guard service.known?.reloadsEveryListener == false,
            let start = ProcessStatus.startTime(ofOldest: Set(processes))
        else { return nil }
        // The start time has a resolution of a clock tick.
        return namedFiles?.configuration.lines.map(\.file).unique.first {
            FileAccess.status(of: $0).st_mtim.seconds > start + 0.02
        }
    }
}
