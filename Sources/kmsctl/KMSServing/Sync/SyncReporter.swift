// SPDX-License-Identifier: Apache-2.0
import CommandSupport
import KMSAdmin
import KMSChains
import KMSClient
import KMSFleet
import KMSHealth
import KMSRenewal

/// Tells each slot's KMS what this server serves and what its status would find, and records how the run has ended.
struct SyncReporter {
    let observer: Observer

    /// A failure of the run that concerns no single site.
    let failure: CommandFailure?
    /// Whether the servers would start again, if the run has tested that.
    var start: Result<Void, CommandFailure>?

    private var machine: Machine { observer.machine }
    private var now: Int64 { observer.host.rules.now }
    private var startFailure: CommandFailure? { if case .failure(let cause)? = start { cause } else { nil } }

    /// - Parameter others: the sites that the run has only observed.
    func send(_ statuses: [SiteStatus], others: [SiteStatus]) {
        let slots = reportedSlots
        // A slot that the sites have left must not get its old rows again.
        machine.state.reports?.removeAll { last in !slots.contains { $0 === observer.slot(labeled: last.slot) } }
        guard !slots.isEmpty else { return }
        var record = machine.state.run ?? RunRecord()
        defer { machine.state.run = record }
        let causes = [
            failure, machine.failedServers.first?.cause, statuses.first(where: \.isBroken)?.problem, startFailure,
        ]
        record.end(machine.syncCommand, with: causes.compactMap(\.self).first, isRechecked: failure == nil, at: now)
        // An adoption has no access to the other endpoints.
        let isThorough = observer.host.connection != nil && record.needsThoroughProbes(at: now)
        // The sites have failed already if the KMS is unreachable.
        guard slots.contains(where: \.takesReports) else { return }
        let survey = Survey(observer, statuses: (statuses + others).sorted { $0.site.name < $1.site.name })
        let facts = probe(survey, isThorough: isThorough)
        let ofMachine = record.judge(facts, isThorough: isThorough, at: now)
        // The table shows a site's warnings in its own way.
        let failures = survey.distinctSites.flatMap(\.findings).filter { $0.level == .failure }
        let findings = survey.unreadableFindings + failures + ofMachine + survey.accessFindings
        let doubts = survey.doubts
        for slot in slots where slot.takesReports {
            guard var report = report(for: slot, survey.statuses) else { continue }
            if slot.access != nil, !survey.statuses.isEmpty || machine.unreadable.isEmpty {
                report.second_kms = secondKMSs(of: slot, facts, ofMachine)
            }
            report.setDoubts(doubts)
            report.setFindings(findings)
            let count = report.sites.count
            let rows = report.sites.filter(\.isFailure) + report.sites.filter { !$0.isFailure }
            report.sites = Array(rows.prefix(ServerReport.maxSites))
            if count > report.sites.count { report.addTruncation(of: count) }
            machine.send(report, toSlot: slot.label, slot.kms)
        }
    }

    /// An unreadable server's slots are those of the last reports.
    private var reportedSlots: [SlotView] {
        let current = observer.groupSlots
        guard !machine.unreadable.isEmpty else { return current }
        let earlier = machine.lastReports.compactMap { observer.slot(labeled: $0.slot) }
        return current + earlier.filter { slot in !current.contains { $0 === slot } }
    }

    private func probe(_ survey: Survey, isThorough: Bool) -> MachineFacts {
        var facts = survey.probe(isThorough: isThorough)
        if let startFailure { facts.servers.insert(Finding(.startFails, startFailure), at: 0) }
        if let failure {
            facts.failedRuns.append(
                FailedRun(command: machine.syncCommand, cause: failure.message, since: now, mayBeOver: false))
        }
        if machine.isDefault {
            facts.probeUnits(Timers(), servers: survey.units, lastRuns: MachineFacts.selfReportingJobs, at: now)
        }
        return facts
    }

    /// Returns nil if the report would lack the web server's sites, and so tell the KMS that their keys are unused.
    private func report(for slot: SlotView, _ all: [SiteStatus]) -> ServerReport? {
        var report = ServerReport(.server)
        report.sites = all.filter { $0.site.isManaged && $0.site.key != nil && observer.slot(of: $0.site) === slot }
            .map(row)
        report.lacks_nginx = true
        if start != nil { report.starts = startFailure == nil }
        report.addUnmanagedKeys(
            all.filter { !$0.site.isManaged && $0.site.usesKMS }.map(\.observation.installed?.publicKeyDigest))
        for server in machine.servers { server.complete(&report, for: slot, by: observer) }
        let last = machine.lastReports.first { observer.slot(labeled: $0.slot) === slot }?.content
        for server in machine.failedServers {
            if server.kind == .startFails { report.starts = false }
            if let last {
                report.keep(server.name, from: last)
            } else if server.hasSites, server.name.label == nil, machine.lastReports.isEmpty {
                return nil
            }
        }
        return report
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
        // No handshake shows which key a server still has in memory.
        if case .notLoaded = seen.served { row.publicKey = nil }
        if site.isClient, PrivateFile.exists(FileTransaction.backup(of: site.certificateFile)) { row.publicKey = nil }
        row.service = site.server.label
        row.keyFamilies = KeyTypeRule.families(without: seen.unfitFamilies)
        if site.hasOwnCertificate { row.hasOwnCertificate = true }
        // The stored record can be older than the site's last adoption.
        if site.isAdopted { row.isSelfRenewed = site.isSelfRenewed }
        if observer.slot(of: site)?.fallback != nil { row.hasFallback = true }
        return row
    }
}

extension ServerReport {
    /// - Parameter digests: nil for a key that cannot be identified.
    package mutating func addUnmanagedKeys(_ digests: [String?]) {
        let all = ((unmanaged_keys ?? []) + digests.map { $0 ?? Self.unidentifiedKey }).unique
        if !all.isEmpty { unmanaged_keys = Array(all.prefix(Self.maxUnmanagedKeys)) }
    }

    /// Repeats what the last report has said about a server that cannot be read.
    fileprivate mutating func keep(_ server: ServerName, from last: ServerReport) {
        let known = Set(sites.map(\.name))
        sites += last.sites.filter { $0.service == server.label && !known.contains($0.name) }
        guard server.label == nil else { return }
        challenges = last.challenges
        lacks_nginx = last.lacks_nginx
        second_kms = last.second_kms
        addUnmanagedKeys(last.unmanaged_keys ?? [])
    }
}
