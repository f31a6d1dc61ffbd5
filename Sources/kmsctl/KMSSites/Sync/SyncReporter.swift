// SPDX-License-Identifier: Apache-2.0
import CommandSupport
import KMSAdmin
import KMSChains
import KMSClient
import KMSFleet
import KMSNginx

/// Tells each slot's KMS what this server serves and what its status would find, and records how the run has ended.
struct SyncReporter {
    let observer: Observer
    /// What NGINX answers, by thumbprint.
    let challenges: [String: ServerReport.Challenges]
    /// A failure of the run that concerns no single site.
    let failure: CommandFailure?
    /// Whether NGINX would start again, if the run has tested that.
    let start: Result<Void, CommandFailure>?

    private var nginx: LocalNginx { observer.inventory.nginx }
    private var now: Int64 { observer.host.rules.now }
    private var startFailure: CommandFailure? { if case .failure(let cause)? = start { cause } else { nil } }

    /// - Parameter others: the sites that the run has only observed.
    func send(_ statuses: [SiteStatus], others: [SiteStatus]) {
        guard !observer.groupSlots.isEmpty else { return }
        var record = RunRecord(path: RunRecord.path(of: nginx))
        defer { record.save(to: RunRecord.path(of: nginx)) }
        let siteFailure = statuses.first(where: \.isBroken)?.problem
        let cause = [failure, siteFailure, startFailure].compactMap(\.self).first
        record.end(SyncTimer.command(for: nginx), with: cause, isRechecked: failure == nil, at: now)

        // An adoption has no access to the other endpoints.
        let isThorough = observer.host.connection != nil && record.needsThoroughProbes(at: now)
        let all = (statuses + others).sorted { $0.site.name < $1.site.name }
        // The sites have failed already if the KMS is unreachable.
        let slots = observer.groupSlots.filter(\.takesReports)
        guard !slots.isEmpty else { return }
        let health = WebServerHealth(observer, statuses: all)
        let facts = probe(health, isThorough: isThorough)
        let machine = record.judge(facts, isThorough: isThorough, at: now)
        // The table shows a site's warnings in its own way.
        let failures = health.distinctSites.flatMap(\.findings).filter { $0.level == .failure }

        let otherSites = all.filter { !$0.site.isManaged && $0.site.usesKMS }.map(
            \.observation.installed?.publicKeyDigest)
        let unmanaged = (otherSites + upstreamKeys()).map { $0 ?? ServerReport.unidentifiedKey }.unique

        let doubts = health.doubts
        let keyFiles = health.keyFileFindings
        var sent = SentReports(of: nginx)
        for slot in slots {
            let own = all.filter { $0.site.isManaged && $0.site.key != nil && observer.slot(of: $0.site) === slot }
            // Without challenges, the run has not read the renewer's record, and the policy may deny that.
            let renewers = challenges.isEmpty ? nil : try? slot.renewers()
            var report = report(own.map(row), renewers: renewers ?? [:])
            if slot.access != nil { report.second_kms = secondKMSs(of: slot, facts, machine) }
            if !unmanaged.isEmpty { report.unmanaged_keys = Array(unmanaged.prefix(ServerReport.maxUnmanagedKeys)) }
            report.setDoubts(doubts)
            report.setFindings(failures + machine + keyFiles)
            if own.count > report.sites.count { report.addTruncation(of: own.count) }
            sent.send(report, toSlot: slot.label, slot.kms)
        }
        sent.save(for: nginx)
    }

    /// The digest of each client key that may be in a KMS; nil if neither the key's file nor its certificate shows it.
    private func upstreamKeys() -> [String?] {
        let configuration = nginx.configuration
        let values = NginxConfiguration.upstreamKeyDirectives.flatMap(configuration.values).unique
        guard !values.isEmpty else { return [] }
        let certificates = configuration.certificatesByKey
        var digests: [String?] = []
        for value in values {
            let source = KeySource(value, in: configuration)
            guard source.isInKMS != false else { continue }
            if let key = source.reference?.publicKey {
                digests.append(try? key.sha256)
            } else {
                digests.append(
                    certificates[value].flatMap { try? observer.chain(in: configuration.resolve($0)) }?.publicKeyDigest)
            }
        }
        return digests
    }

    private func probe(_ health: WebServerHealth, isThorough: Bool) -> MachineFacts {
        var facts = health.probe(isThorough: isThorough)
        facts.start = start
        if let failure {
            facts.failedRuns.append(
                FailedRun(command: SyncTimer.command(for: nginx), cause: failure.message, since: now, mayBeOver: false))
        }
        if nginx.isDefault {
            facts.probeUnits(Timers(), hasNginx: !nginx.isAbsent, lastRuns: MachineFacts.selfReportingJobs, at: now)
        }
        return facts
    }

    private func secondKMSs(of slot: SlotView, _ facts: MachineFacts, _ findings: [Finding]) -> [ServerReport.SecondKMS]
    {
        let others = (slot.access?.target.slot.endpoints.dropFirst() ?? []) + slot.fallbacks.map(\.endpoint)
        for second in facts.secondKMSs.joined() where second.kind == .standby && others.contains(second.endpoint) {
            if let failure = second.state.failure { Output.note("warning: \(second.endpoint): \(failure.sentence)") }
        }
        return others.prefix(ServerReport.maxSecondKMSs).map { endpoint in
            let problem = findings.first { $0.kind == .cannotFailOver && $0.subjects == [endpoint] }?.detail
            return ServerReport.SecondKMS(
                endpoint: ServerReport.bounded(endpoint), problem: problem.map(ServerReport.bounded))
        }
    }

    private func report(_ rows: [ServerReport.Site], renewers: [String?: RenewerRecord]) -> ServerReport {
        var report = ServerReport(.server)
        report.sites = Array((rows.filter(\.isFailure) + rows.filter { !$0.isFailure }).prefix(ServerReport.maxSites))
        report.challenges = renewers.values.map(\.thumbprint).sorted().compactMap { challenges[$0] }.first
        if nginx.isAbsent { report.lacks_nginx = true }
        if start != nil { report.starts = startFailure == nil }
        return report
    }

    private func row(_ status: SiteStatus) -> ServerReport.Site {
        let site = status.site
        let seen = status.observation
        // Its serial shows that the server is stale once the site has a certificate.
        let placeholder = seen.hasPlaceholder ? try? observer.chain(in: site.certificateFile) : nil
        var row = ServerReport.Site(
            key: site.key ?? site.name, name: site.title, chain: seen.servedChain ?? placeholder,
            state: status.state.name,
            isFailure: status.severity == .failure, cause: status.problem?.message)
        if !seen.unusedNames.isEmpty {
            row.unusedNames = seen.unusedNames.prefix(ServerReport.maxUnusedNames).map { ServerReport.bounded($0.text) }
        }
        row.service = site.service?.program
        if site.hasOwnCertificate || (site.service != nil && !site.needsStoredChain) { row.hasOwnCertificate = true }
        // The stored record can be older than the site's last adoption.
        if site.entry != nil { row.isSelfRenewed = site.isRenewedBySync }
        if observer.slot(of: site)?.fallback != nil { row.hasFallback = true }
        return row
    }
}
