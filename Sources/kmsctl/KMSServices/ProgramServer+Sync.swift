// SPDX-License-Identifier: Apache-2.0
import CommandSupport
import KMSAdmin
import KMSChains
import KMSServing
import KMSSupport
import OpenSSLCrypto

extension ProgramServer {
    /// The most handshakes of one search for a service's listeners.
    private static var maxSearchHandshakes: Int { 128 }

    package func prepare(_ sites: [InstalledSite], in sync: SiteSync) throws {
        guard let first = sites.first?.service else { return }
        let files = ServiceFiles(service: first)
        let contents = try programs.access.settings(first)
        let replaced = files.outdated(among: contents).filter(PrivateFile.exists)
        let moved = services.filter { !$0.isPending }
        // What the program is owed is recorded first, so that neither a kill nor a failed reload forgets it.
        if !moved.isEmpty, replaced.contains(where: ServiceFiles.isCredential) {
            try PrivateFile.replace(owedReloadFile, with: [], mode: 0o600)
        }
        if !moved.isEmpty, replaced.contains(files.settingsFile) {
            for var service in moved {
                service.outdatedRun = currentRun(of: service)
                try service.save(in: FileTransaction())
            }
            try refresh()
            Output.note("the KMS settings have changed. Restart \(name.text), which reads them only at its start")
        }
        try files.writeShared(contents)
        for case let service? in sites.map(\.service) {
            do { try ServiceFiles(service: service).writeOwn() } catch {
                sync.obstacles[service.name] = CommandFailure(error)
            }
        }
        guard PrivateFile.exists(owedReloadFile), let site = sites.first else { return }
        _ = try Transaction(target(of: site)).reload(watchingWorkers: false)
        _ = try PrivateFile.remove(owedReloadFile)
    }

    package func install(_ statuses: [SiteStatus], with update: ServerUpdate) throws {
        // Without the provider, a reload can end the program.
        let byUse = Dictionary(grouping: statuses) { status in
            guard let facts = status.observation.server as? ServiceFacts, facts.service.isPending else { return true }
            return status.observation.installed != nil && !facts.needsRestart
        }
        update.write(byUse[false] ?? [])
        let transaction = update.deploy(byUse[true] ?? [])
        for status in statuses {
            guard case .failure(var failure)? = update.results[status.site.name], let service = status.site.service
            else { continue }
            if service.isPending, failure.code == .unreachable {
                failure.remedy = "Set the lines that `\(service.command)` prints, and restart \(service.program)."
            }
            // A program has no test. If it has rejected the file, it would not start with it either.
            let backup = FileTransaction.backup(of: service.file)
            if status.observation.hasSigned, PrivateFile.exists(backup) {
                _ = try? transaction?.rollBack(only: [service.file])
                if !PrivateFile.exists(backup) { failure.message += "; it was rolled back" }
            }
            update.results[status.site.name] = .failure(failure)
        }
    }

    package func record(_ outcomes: [SiteSync.Outcome], in sync: SiteSync) throws {
        var changed: [SiteSync.Outcome] = []
        for outcome in outcomes where outcome.status.observation.hasSigned {
            let seen = outcome.status.observation
            guard var service = outcome.site.service, let chain = seen.installed,
                service.isPending || service.listeners == nil || outcome.completed != nil
            else { continue }
            let hasMoved = service.isPending
            if hasMoved {
                service.isPending = false
                service.outdatedRun = nil
                service.wasNamed = (seen.server as? ServiceFacts)?.isNamedInConfiguration
            }
            let known = service.listeners
            service.listeners = findListeners(of: service, chain)
            guard hasMoved || service.listeners != known else { continue }
            try service.save(in: FileTransaction())
            if hasMoved { Output.note("\(service.program) now serves \(service.host) with the key in the KMS") }
            changed.append(outcome)
        }
        try sync.observeAgain(changed, afterChangeOf: self)
    }

    /// kmsctl does not read the program's configuration, so a listener counts once it has been seen to serve the site.
    ///
    /// The first search covers the other addresses of the program's processes. A later one adds a new certificate's names.
    private func findListeners(of service: Service, _ chain: CertificateChain) -> [TLSProbe] {
        var budget = Self.maxSearchHandshakes
        let deadline = Deadline(milliseconds: 60_000)
        func serves(_ probe: TLSProbe) -> Bool {
            budget -= 1
            guard budget >= 0, !deadline.isOver else { return false }
            // A control gives up on a server after timeouts, which a port without TLS can cause.
            let control = programs.access.control(service.reloadCommand)
            return (try? control.certificates(at: probe, like: chain.leaf))?.first?.der == chain.leaf.der
        }
        var found =
            service.listeners ?? [service.probe] + otherAddresses(of: service).compactMap { $0.first(where: serves) }
        let names = chain.names.compactMap { HostName.example(of: $0.text) }
        for address in found.filter({ $0.serverName == service.probe.serverName }) {
            found += names.map(address.renamed).filter { !found.contains($0) && serves($0) }
        }
        return found
    }

    /// The handshakes to try at each.
    private func otherAddresses(of service: Service) -> [[TLSProbe]] {
        let sockets = programs.access.sockets()
        let ids = processIDs(of: service, among: sockets)
        let own = sockets.filter { !$0.processIDs.isDisjoint(with: ids) }.map { "\($0.host):\($0.port)" }.unique
        return own.filter { $0 != service.probe.address.text }.compactMap(SocketAddress.init(_:)).map { address in
            let startTLS = service.probe.startTLS ?? ServiceProgram.named(service.program)?.startTLS
            return TLSProbe(address, serverName: service.probe.serverName).variants(with: startTLS)
        }
    }
}
