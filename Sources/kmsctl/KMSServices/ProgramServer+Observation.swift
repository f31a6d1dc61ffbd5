// SPDX-License-Identifier: Apache-2.0
import CommandSupport
import KMSChains
import KMSFleet
import KMSServing
import OpenSSLCrypto

extension ProgramServer {
    package func observe(
        _ site: InstalledSite, _ depth: Observer.Depth, by observer: Observer, into seen: inout Observation
    ) {
        guard let service = site.service else { return }
        var facts = ServiceFacts(service: service)
        defer { seen.server = facts }
        seen.original = newerChain(for: site, of: service, seen, observer)
        guard depth == .full, let chain = seen.installed else {
            if depth == .quick, service.isPending { seen.served = .pending }
            return
        }
        seen.probe = service.probe
        seen.served = Served(chain, at: service.probe, control(of: service))
        seen.flaw = Replacement(of: nil, by: chain, rules: observer.host.rules).flaw
        if case .handshakeFailed(_, let failure) = seen.served, !failure.isConnected {
            seen.served = .stopped("\(service.program) accepts no connection at \(service.probe.address.text)")
        }
        if case .other(_, let sent) = seen.served, sent.der == [chain.leaf.der] {
            seen.served = .served
            facts.sendsOnlyLeaf = true
        }
        facts.needsRestart = needsRestart(service)
        facts.isNamedInConfiguration = !programs.users.users(of: service.file).isEmpty
        do { try readFiles(of: service, into: &facts) } catch {
            seen.defect = seen.defect ?? .unusable(CommandFailure(error))
        }
        if service.isPending, hasOwnKey(seen.served, chain, facts) { seen.served = .pending }
    }

    private func readFiles(of service: Service, into facts: inout ServiceFacts) throws {
        let files = ServiceFiles(service: service)
        let contents = try programs.access.settings(service)
        facts.gap = try files.gap(besides: contents.keys.sorted())
        guard !service.isPending else { return }
        let outdated = files.outdated(among: contents).filter(PrivateFile.exists)
        facts.gap = facts.gap ?? outdated.sorted().first { !ServiceFiles.isCredential($0) }
        facts.owesReload = PrivateFile.exists(owedReloadFile)
        let hasOldSettings = outdated.contains(files.settingsFile)
        if facts.needsRestart || hasOldSettings {
            facts.hasFixedCredential = (try? ModuleSettings.load())?.hasFixedCredential == true
        }
        facts.hasOldCredential =
            outdated.contains(where: ServiceFiles.isCredential) || (hasOldSettings && facts.hasFixedCredential)
    }

    /// Whether a pending service still signs with its own key, as far as kmsctl can tell.
    private func hasOwnKey(_ served: Served, _ chain: CertificateChain, _ facts: ServiceFacts) -> Bool {
        switch served {
        case .served where chain.fingerprint != facts.service.formerCertificate: false
        // Its key file has the same certificate, so the handshake alone proves nothing.
        case .served, .handshakeFailed, .stopped: facts.needsRestart || !facts.isNamedInConfiguration
        // It has missed a renewal.
        case .other(_, let sent): !sent.names.overlap(chain.names) || sent.isSelfSigned
        default: true
        }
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
}
