// SPDX-License-Identifier: Apache-2.0
import CommandSupport
import Glibc
import KMSAdmin
import KMSChains
import KMSClient
import KMSFleet
import KMSNginx
import KMSSites

extension Diagnosis {
    /// All handshakes together take at most about this long.
    private static var handshakeMilliseconds: Int { 30_000 }

    /// Reports each site's status, and whether its next renewal can work.
    mutating func sites(_ setup: NginxSetup?, _ options: ConnectionOptions) {
        let isStrict = setup?.isStrict ?? NginxSetup.usesModuleSettings(options)
        let renewedHere = isStrict ? renewers(options) : []
        do {
            var host = try SiteHost(setup.map { LocalNginx($0.configuration, program: $0.program) } ?? .absent, nil)
            // Another program's credential says nothing about NGINX's keys.
            if isStrict, !targets.isEmpty { host.session = sessions(options) }
            let observer = try Observer(host)
            let timers = Timers()
            observer.timers = timers
            func isChosen(_ site: Site) -> Bool { options.slot == nil || site.slot ?? options.slot == options.slot }
            let served = observer.inventory.sites.filter(isChosen)
            let renewedOnly = observer.inventory.renewedOnly.filter(isChosen)
            if let setup,
                setup.isRequested || setup.keys.contains(where: \.kind.needsKMS) || served.contains(where: \.isManaged)
            {
                judge(isStrict: isStrict) { $0.probeCertificateUses(observer.inventory, in: host.rules.context) }
                judge { $0.probeCredentialFile(observer.inventory) }
                let survey = observer.survey(served, milliseconds: Self.handshakeMilliseconds)
                report(survey.statuses, isStrict: isStrict)
                // After a failed step, these would only show its effect.
                if isStrict, failure == nil, served.contains(where: \.isManaged), setup.isRequested || geteuid() == 0 {
                    let health = WebServerHealth(observer, statuses: survey.statuses)
                    judge { facts in
                        facts.probeDisk(of: host.nginx.directory)
                        facts.start = health.testStart()
                    }
                    show(health.kmsFindings())
                }
                if survey.quickOnly > 0 {
                    skip(.site, slot: nil, "no time was left for the handshakes of \(survey.quickOnly) certificates")
                }
            }
            let others = (served + renewedOnly).filter { !renewedHere.contains($0.key ?? "") }
            renewals(of: others, host, isStrict: isStrict)
            for case let timer? in renewedOnly.map(\.timer) {
                guard let problem = RenewalCheck.stoppedTimer(timer, timers) else { continue }
                judge(subject: timer) { $0.renewalAdvice = [(nil, problem)] }
            }
        } catch {
            reportProblem(.site, subject: setup?.path, CommandFailure(error), isError: isStrict && geteuid() == 0)
        }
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

    private mutating func report(_ statuses: [SiteStatus], isStrict: Bool) {
        // The manual runs doctor before NGINX's first start.
        if statuses.contains(where: { $0.state == .nginxStopped }) {
            skip(.site, slot: nil, "\(FindingKind.nginxStopped.name): NGINX is not running, so no handshake was made")
        }
        show(statuses, isStrict: isStrict)
        let served = statuses.filter { $0.severity != .failure && $0.observation.probe != nil }.map(\.observation)
        guard let first = served.min(by: { $0.installed?.expiry ?? 0 < $1.installed?.expiry ?? 0 }),
            let probe = first.probe, let chain = first.installed
        else { return }
        let others = served.count > 1 ? "; \(served.count - 1) more are served, and last at least as long" : ""
        pass(.nginx, subject: probe.text, "\(probe.text) serves its certificate (\(chain.summary))\(others)")
    }

    private mutating func renewals(of sites: [Site], _ host: SiteHost, isStrict: Bool) {
        let check = RenewalCheck(host)
        var passed: [String: [String]] = [:]
        judge(isStrict: isStrict) { facts in
            facts.addLastSync(of: host.nginx)
            for site in sites {
                if let timer = site.timer {
                    guard let summary = check.run(for: site, timer: timer, into: &facts) else { continue }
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
