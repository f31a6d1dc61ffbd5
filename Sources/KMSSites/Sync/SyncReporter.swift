// SPDX-License-Identifier: Apache-2.0
import CommandSupport
import KMSAdmin
import KMSChains
import KMSClient
import KMSFleet

/// Tells each slot's KMS what this server serves.
struct SyncReporter {
    let observer: Observer
    /// What NGINX answers, by thumbprint.
    let challenges: [String: ServerReport.Challenges]
    /// A failure of the run that concerns no single site.
    let failure: CommandFailure?
    /// Whether NGINX would start again, if the run has tested that.
    let starts: Bool?

    /// - Parameter statuses: those that the run has. The other sites get a quick check.
    func send(_ statuses: [SiteStatus]) {
        let known = Dictionary(statuses.map { ($0.site.certificateFile, $0) }) { first, _ in first }
        let managed = observer.inventory.sites.filter { $0.isManaged && $0.key != nil }
        // The sites have failed already if the KMS is unreachable.
        for slot in observer.groupSlots where slot.takesReports {
            let own = managed.filter { observer.slot(of: $0) === slot }
                .map { known[$0.certificateFile] ?? observer.status(of: $0, .quick) }
            // Without challenges, the run has not read the renewer's record, and the policy may deny that.
            let renewers = challenges.isEmpty ? nil : try? slot.renewers()
            var report = report(own.map(row), renewers: renewers ?? [:])
            if slot.access != nil { report.second_kms = secondKMSs(of: slot, serving: own) }
            do {
                try slot.kms().send(report)
            } catch {
                Output.note("warning: the KMS has no report of this sync. \(CommandFailure(error).sentence)")
            }
        }
    }

    private func secondKMSs(of slot: SlotView, serving sites: [SiteStatus]) -> [ServerReport.SecondKMS] {
        let first = slot.access?.target.slot.endpoints.first
        let checks = SecondKMSCheck.all(of: slot, serving: sites, kinds: [.standby])
            .filter { $0.kind == .fallback || $0.endpoint != first }
        for check in checks where check.kind == .standby {
            if let failure = check.failure { Output.note("warning: \(check.endpoint): \(failure.sentence)") }
        }
        return checks.prefix(ServerReport.maxSecondKMSs).map { check in
            ServerReport.SecondKMS(
                endpoint: ServerReport.bounded(check.endpoint),
                problem: check.failure.map { ServerReport.bounded($0.message) })
        }
    }

    private func report(_ rows: [ServerReport.Site], renewers: [String?: RenewerRecord]) -> ServerReport {
        var report = ServerReport(.server)
        report.sites = Array((rows.filter(\.isFailure) + rows.filter { !$0.isFailure }).prefix(ServerReport.maxSites))
        report.challenges = renewers.values.map(\.thumbprint).sorted().compactMap { challenges[$0] }.first
        let omission = "the report has only \(report.sites.count) of its \(rows.count) sites"
        report.problem = (failure?.message ?? (rows.count > report.sites.count ? omission : nil)).map(
            ServerReport.bounded)
        report.starts = starts
        return report
    }

    private func row(_ status: SiteStatus) -> ServerReport.Site {
        let site = status.site
        let seen = status.observation
        // Its serial shows that the server is stale once the site has a certificate.
        let placeholder = seen.hasPlaceholder ? try? observer.chain(in: site.certificateFile) : nil
        var row = ServerReport.Site(
            key: site.key ?? site.name, name: site.title, chain: seen.servedChain ?? placeholder,
            state: status.state.rawValue,
            isFailure: status.severity == .failure, cause: status.problem?.message)
        if site.hasOwnCertificate { row.hasOwnCertificate = true }
        // The stored record can be older than the site's last adoption.
        if site.entry != nil { row.isSelfRenewed = site.isRenewedBySync }
        if observer.slot(of: site)?.fallback != nil { row.hasFallback = true }
        return row
    }
}
