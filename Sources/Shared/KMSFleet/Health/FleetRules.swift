// SPDX-License-Identifier: Apache-2.0
import KMSChains
import KMSModel

/// Judges the rows of a fleet's table. kmsctl applies these rules itself, so it also judges an older kmsd's table.
package enum FleetRules {
    // MARK: Sites

    /// What endangers the site's certificate. The worst is first.
    package static func certificateProblems(of site: FleetTable.Site, at now: Int64) -> [Finding] {
        let recorded: [FindingKind] = [
            .damagedChain, .renewalFailed, .renewerSilent, .noRenewer, .siteExpiring, .unsharedRenewal, .placeholder,
        ]
        var kinds = recorded.filter { site.problem_kinds?.contains($0.name) == true }
        // A stale server's certificate can expire before the site's own.
        if [site.effective_not_after, site.served_not_after].compactMap(\.self).contains(where: { $0 < now }) {
            kinds = [.siteExpired] + kinds.filter { $0 != .siteExpiring }
        }
        return kinds.map { finding($0, of: site, site.problem ?? "a server's certificate has expired") }
    }

    /// The problems of the site's certificate, and of its servers.
    package static func problems(of site: FleetTable.Site, at now: Int64) -> [Finding] {
        let counts: [(kind: FindingKind, count: Int)] = [
            (.serverFailing, site.servers.failing), (.serverStale, site.servers.stale),
            (.serverSilent, site.servers.silent),
        ]
        let behind = counts.filter { $0.count > 0 }.map {
            finding($0.kind, of: site, "not current on " + site.behind.joined(separator: ", "))
        }
        return certificateProblems(of: site, at: now) + behind
    }

    private static func finding(_ kind: FindingKind, of site: FleetTable.Site, _ detail: String) -> Finding {
        Finding(kind, of: site.title, detail, remedy: Trouble.ofSites.first { $0.kind == kind }?.trouble.remedy)
    }

    /// Whether each certificate will be replaced in time. The servers' rows answer the other questions.
    package static func findings(of sites: [FleetTable.Site], at now: Int64) -> [Finding] {
        var found: [Finding] = []
        var proofs: [OrderProof] = []
        for site in sites {
            if let worst = certificateProblems(of: site, at: now).first {
                found.append(worst)
                continue
            }
            switch site.renewal.flatMap(SiteRecord.Renewal.init) {
            case .renewer:
                proofs.append(OrderProof(site: site.title, isProven: site.is_unproven != true, time: site.proven_at))
            case .server:
                found.append(
                    .unknown(.renewal, of: site.title, "not overdue, but only its web server can test the renewal"))
            case .manual, nil:
                found.append(.notRenewed(site.title))
            }
        }
        return found + OrderProof.findings(proofs)
    }

    // MARK: CAs

    package static func findings(of authorities: [FleetTable.Authority], at now: Int64) -> [Finding] {
        authorities.compactMap { expiry(ofAuthority: $0.key, from: $0.not_before, to: $0.not_after, at: now) }
    }

    package static func expiry(ofAuthority name: String, from start: Int64, to end: Int64, at now: Int64) -> Finding? {
        guard Expiry.authority.isPassed(from: start, to: end, at: now) else { return nil }
        return Finding(
            .authorityExpiring, of: name,
            "the CA's certificate \(end < now ? "expired" : "expires") at \(Timestamp(seconds: end).rfc3339)",
            remedy:
                "As the administrator, run `kmsctl ca renew NAME --output FILE`, and give that file to its clients. For an intermediate, use --csr instead."
        )
    }

    // MARK: Machines

    package static func problems(of machine: FleetTable.Server) -> [Finding] {
        let found = machine.is_silent ? [silence(of: machine)] : machine.reportedFindings + staleness(of: machine)
        return found.map { original in
            var finding = original
            // An older version's report has the sites only in other fields.
            if !original.subjects.isEmpty { finding.parts = original.subjects }
            finding.subjects = [machine.title]
            finding.detail = original.text
            finding.remedy = Trouble.of(original, on: machine.role).remedy
            if original.kind == .serverStale, machine.is_ahead == true {
                finding.detail = "the server has a newer certificate than the KMS, as after a restore"
                finding.remedy = "Run `kmsctl site renew NAME` on the renewer."
            }
            return finding
        }
    }

    private static func silence(of machine: FleetTable.Server) -> Finding {
        let kind: FindingKind = machine.role == .server ? .serverSilent : .renewerSilent
        guard let time = machine.last_report else { return Finding(kind, "the machine has never reported") }
        let lastReport = "the machine's last report is from \(Timestamp(seconds: time).rfc3339)"
        guard machine.role == .server else { return Finding(kind, lastReport) }
        return Finding(kind, lastReport + ". If the server cannot reach the KMS, its handshakes are failing")
    }

    private static func staleness(of machine: FleetTable.Server) -> [Finding] {
        if machine.alert == .stale {
            return [Finding(.serverStuck, "the server does not follow the stored certificate")]
        }
        if machine.sites.stale > 0 { return [Finding(.serverStale, "a new certificate is not served yet")] }
        return []
    }

    /// A machine's problems, and a web server's answers to the other questions.
    package static func findings(of machine: FleetTable.Server, at now: Int64) -> [Finding] {
        var found = problems(of: machine)
        if machine.predates_restore == true, !machine.is_silent {
            let question: Finding.Question = machine.role == .server ? .serving : .renewal
            let detail = "the machine's last report is from before the restore of the KMS"
            found = [.pending(question, of: machine.title, detail, remedy: "Run `kmsctl status` on that machine.")]
        }
        guard machine.role == .server else { return found }
        for question in [Finding.Question.serving, .restart, .failover]
        where !found.contains(where: { $0.question == question })
            && (question != .restart || machine.lacks_nginx != true)
        {
            found.append(answer(of: machine, to: question, at: now))
        }
        return found
    }

    /// The answer to a question for which the server has reported no problem.
    private static func answer(of server: FleetTable.Server, to question: Finding.Question, at now: Int64) -> Finding {
        let unconfirmed = "the server has not confirmed this in a recent report"
        guard let time = server.last_report else { return .unknown(question, of: server.title, unconfirmed) }
        // After an outage, an old report does not make a server silent.
        guard server.predates_restore != true, !FleetClock(now: now).isSilent(since: time) else {
            return .pending(question, of: server.title, unconfirmed)
        }
        if var doubt = server.doubts?.first(where: { $0.question == question }) {
            doubt.subjects = [server.title]
            doubt.remedy = Trouble.serverRemedy
            return doubt
        }
        guard let success = success(of: server, at: question) else {
            return .unknown(question, of: server.title, unconfirmed)
        }
        return .ok(question, of: server.title, success)
    }

    private static func success(of server: FleetTable.Server, at question: Finding.Question) -> String? {
        let hasFailure = server.standing == .failing
        switch question {
        case .serving where !hasFailure: return "the last sync found no failure"
        case .restart where server.starts == true: return "NGINX passed its test at the last sync"
        case .failover where server.second_kms?.isEmpty == true: return "no second KMS is configured"
        case .failover where server.second_kms != nil && !hasFailure: return "the second KMS was ready at the last sync"
        default: return nil
        }
    }
}

extension FleetTable.Site {
    fileprivate var title: String { names.first ?? key }
}

extension FleetTable.Server {
    package var title: String {
        guard let host, host != name else { return name }
        return "\(name) (\(host))"
    }

    /// The worst that is known about it; nil if it has never reported, and need not have.
    package var standing: FleetTable.Serving.Standing? {
        if is_silent { return .silent }
        if reportedFindings.hasFailure { return .failing }
        if sites.stale > 0 { return .stale }
        return last_report == nil ? nil : .current
    }
}

extension Finding {
    /// For a site that is left to its operator or to another program.
    package static func notRenewed(_ site: String) -> Finding {
        .unknown(.renewal, of: site, "not overdue, but kmsctl cannot see what renews it")
    }
}
