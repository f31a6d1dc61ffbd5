// SPDX-License-Identifier: Apache-2.0
import CommandSupport
import KMSChains
import KMSFleet
import KMSRenewal
import KMSServing
import OpenSSLCrypto

extension ProgramServer {
    package func observe(
        _ site: InstalledSite, _ depth: Observer.Depth, by observer: Observer, into seen: inout Observation
    ) {
        guard let service = site.service else { return }
        var facts = ServiceFacts(service: service)
        facts.lacksCredential = state.lacksCredential
        facts.writeFailure = run.writeFailure
        defer { seen.server = facts }
        seen.original = newerChain(for: site, of: service, seen, observer)
        guard depth == .full, let chain = seen.installed else {
            if depth == .quick, service.isPending || !service.listeners.allSatisfy(\.hasMoved) {
                seen.served = .pending
            }
            return
        }
        seen.probe = service.probe
        seen.flaw = Replacement(of: nil, by: chain, rules: observer.host.rules.forClient(site.isClient)).flaw
        facts.isChecked = true
        facts.needsRestart = needsRestart(service)
        facts.isNamedInConfiguration = !programs.users.users(of: service.file).isEmpty
        if !service.isPending, !service.isClient, let namedFiles {
            let plan = EditPlan(service, chain, namedFiles)
            facts.defect = plan.defect
            facts.oldPlaces = plan.oldPlaces
        }
        do { try readFiles(of: service, into: &facts) } catch {
            seen.defect = seen.defect ?? .unusable(CommandFailure(error))
        }
        guard !service.isClient else {
            seen.served = state.lacksCredential ? .pending : control(of: service).signs(for: service)
            return
        }
        // A stopped program has been searched in vain, so an observer that waits for its start looks again.
        if run.wasStopped { programs.forgetSockets() }
        facts.service = search.completing(
            service, for: chain, keys: seen.keys.map { Array($0.canSign.keys) } ?? [], among: programs.sockets,
            again: service.isPending || programs.access.searchesAgain)
        facts.listeners = listeners(of: facts.service, with: chain)
        let checks = facts.listeners.filter {
            observer.checksEveryListener || !$0.hasMoved || $0.probe.serverName == service.probe?.serverName
        }
        .map { ListenerCheck($0, for: chain, control(of: service)) }
        run.wasStopped = checks.contains(where: \.isStopped)
        facts.paused = checks.filter { $0.isStopped && state.paused[$0.address] != nil }.map(\.address).unique
        facts.otherDefaults = checks.filter { $0.isOtherDefault(than: chain, of: service) }.map(\.probe)
        facts.checks = checks.filter { !facts.paused.contains($0.address) && !facts.otherDefaults.contains($0.probe) }
        seen.otherProbes = Set(checks.map(\.probe))
        seen.served = facts.served(chain)
    }

    private func readFiles(of service: Service, into facts: inout ServiceFacts) throws {
        guard !state.lacksCredential else { return }
        let shared = ProgramFiles(service, try programs.settings.get(), state)
        // The first sync after an upgrade from 0.6.0 converts the files.
        facts.awaitsConversion = state.sites.isEmpty && !service.isPending
        guard !facts.awaitsConversion else { return }
        facts.gap = try ServiceFiles(service: service).gap() ?? shared.gap()
        facts.owesReload = state.owesReload && !service.isPending
        facts.hasOldCredential = !service.isPending && shared.hasOldCredential
    }

    /// An adopted site that kmsctl does not renew can have got a certificate from its original file, which the KMS lacks.
    private func newerChain(for site: InstalledSite, of service: Service, _ seen: Observation, _ observer: Observer)
        -> Observation.Original
    {
        guard !site.needsStoredChain, let leader = programs.leader(service.stem), leader.hasCombinedFile,
            let chain = try? observer.chain(in: leader.certificateFile),
            [seen.installed, seen.storedChain].allSatisfy({ $0.map(chain.supersedes) ?? true })
        else { return .unchanged }
        return .new(chain, file: leader.certificateFile)
    }

    package func findings(about statuses: [SiteStatus], by observer: Observer, isThorough: Bool) -> [Finding] {
        statuses.filter { status in
            status.observation.hasSigned && !status.findings.contains { $0.question == .restart }
        }
        .map { .ok(.restart, of: $0.site.title, "its files are in place") }
    }

    package var accessFindings: [Finding] {
        guard let service = services.first, let settings = try? programs.settings.get() else { return [] }
        return ProgramFiles(service, settings, state).sharingFindings
    }
}
