// SPDX-License-Identifier: Apache-2.0
import CommandSupport
import Glibc
import KMSAdmin
import KMSChains
import KMSClient
import KMSFleet
import KMSHealth
import KMSNginx
import KMSServing
import KMSSites

extension Diagnosis {
    /// All handshakes together take at most about this long.
    private static var handshakeMilliseconds: Int { 30_000 }

    /// Reports each site's status, and whether its next renewal can work.
    mutating func sites(isRequested: Bool, _ options: ConnectionOptions) {
        let renewedHere = renewers(options)
        do {
            var settings = try MachineSettings(nil)
            if !targets.isEmpty { settings.session = sessions(options) }
            // Doctor has reported an NGINX that it cannot read.
            let machine = Machine(with: try nginx.map(FoundNginx.readable) ?? FoundNginx(path: nil), settings)
            let coversNginx = nginx != nil
            let isWanted = coversNginx && (isRequested || nginxNeedsKMS)
            let scope = Survey.Scope(servers: { coversNginx || $0 != NginxServer.name }) { all in
                // A user other than root cannot judge every site.
                let served = all.filter { options.slot == nil || $0.slot ?? options.slot == options.slot }
                    .filter { access($0.certificateFile, R_OK) == 0 || errno != EACCES }
                return isWanted || served.contains(where: \.isManaged) ? served : []
            }
            let survey = try Survey(machine, of: scope, .sample(milliseconds: Self.handshakeMilliseconds))
            for server in survey.unreadable {
                reportProblem(.site, subject: nginx?.path, server.cause, isError: geteuid() == 0)
            }
            if isWanted || !survey.statuses.isEmpty { show(survey, isRequested: isRequested) }
            let own = survey.statuses.map(\.site).filter {
                $0.server == NginxServer.name && !renewedHere.contains($0.key ?? "")
            }
            if let nginx { renewals(of: own, RenewalCheck(nginx, settings), after: machine.state.run) }
        } catch {
            reportProblem(.site, subject: nginx?.path, CommandFailure(error), isError: geteuid() == 0)
        }
        if let nginx { adoptedKeyFiles(of: nginx) }
    }

    private mutating func show(_ survey: Survey, isRequested: Bool) {
        let statuses = survey.statuses
        let quickOnly = survey.quickOnly
        let isManaged = statuses.contains(where: \.site.isManaged)
        // A file that the user has named need not belong to a running NGINX.
        let isInUse = isManaged || (!isRequested && geteuid() == 0)
        if !isInUse, statuses.contains(where: { $0.state == .nginxStopped }) {
            skip(.site, slot: nil, "\(FindingKind.nginxStopped.name): NGINX is not running, so no handshake was made")
        }
        report(statuses.filter { isInUse || $0.state != .nginxStopped })
        judge { $0 = survey.probeServers(isThorough: true) }
        show(survey.accessFindings)
        // After a failed step, these would only show its effect.
        if isInUse, failure == nil, isRequested || geteuid() == 0 {
            show(survey.testStarts())
            show(survey.kmsFindings().filter { isManaged || $0.kind == .credentialNotLoaded })
        }
        if quickOnly > 0 { skip(.site, slot: nil, "no time was left for the handshakes of \(quickOnly) certificates") }
    }

    /// Sessions with the credentials that the other steps have tested.
    private func sessions(_ options: ConnectionOptions) -> (String?) -> SharedSession {
        { [targets, steps] label in
            guard let target = targets.first(where: { $0.slot.label == label ?? $0.slot.label }) else {
                return SharedSession(slot: label, options)
            }
            let hasLoggedIn = steps.contains {
                $0.step == .authentication && $0.state == .ok && $0.slot == target.slot.label
            }
            return SharedSession {
                guard hasLoggedIn else {
                    throw CommandFailure(
                        .unreachable, "its KMS cannot be used", remedy: "Fix the failed step above first.")
                }
                return try target.connect(options)
            }
        }
    }

    private mutating func report(_ statuses: [SiteStatus]) {
        for problem in SiteProblem.all(in: statuses) {
            var failure = problem.failure
            failure.code = .input
            let first = problem.statuses.first
            reportProblem(.site, subject: first?.site.name, failure, isError: first?.severity == .failure)
        }
        let served = statuses.filter { $0.severity != .failure && $0.observation.probe != nil }.map(\.observation)
        guard let first = served.min(by: { $0.installed?.expiry ?? 0 < $1.installed?.expiry ?? 0 }),
            let probe = first.probe, let chain = first.installed
        else { return }
        let others = served.count > 1 ? "; \(served.count - 1) more are served, and last at least as long" : ""
        pass(.nginx, subject: probe.text, "\(probe.text) serves its certificate (\(chain.summary))\(others)")
    }

    private mutating func renewals(of sites: [InstalledSite], _ check: RenewalCheck, after run: RunRecord?) {
        var passed: [String: [String]] = [:]
        judge { facts in
            if let run { facts.add(run) }
            for site in sites {
                if site.isSelfRenewed {
                    guard let summary = check.run(for: site, into: &facts) else { continue }
                    passed[summary, default: []].append(site.title)
                } else if site.isManaged {
                    passed["this machine does not renew it", default: []].append(site.title)
                }
            }
        }
        for (detail, titles) in passed.sorted(by: { $0.key < $1.key }) {
            pass(.renewal, subject: titles.first, "\(Output.firstFew(titles)): \(detail)")
        }
    }
}
