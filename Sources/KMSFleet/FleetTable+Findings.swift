// SPDX-License-Identifier: Apache-2.0
import KMSChains

extension FleetTable.Server {
    package var title: String { host == nil || host == name ? name : "\(name) (\(host ?? ""))" }

    /// What its last report says.
    package var findings: [Finding] {
        func finding(_ question: Finding.Question, _ level: Finding.Level, _ detail: String) -> Finding {
            Finding(question, level, of: title, detail, remedy: level == .ok ? nil : "Run `kmsctl status` there.")
        }
        guard role == .server else {
            if is_silent { return [finding(.renewal, .failure, "the renewer has stopped reporting")] }
            return problem.map { [finding(.renewal, .failure, $0)] } ?? []
        }
        let untested = finding(.restart, .unknown, "no test was reported")
        if is_silent { return [finding(.serving, .failure, "the reports have stopped"), untested] }
        guard last_report != nil else { return [finding(.serving, .unknown, "there is no report yet"), untested] }
        var found = [starts == true ? finding(.restart, .ok, "NGINX passed its test at the last sync") : untested]
        if let problem { found.append(finding(starts == false ? .restart : .renewal, .failure, problem)) }
        if sites.failing > 0 { return found + [finding(.serving, .failure, "a site has failed")] }
        guard sites.stale > 0 else { return found + [finding(.serving, .ok, "the last sync found no failure")] }
        return found + [finding(.serving, alert == .stale ? .failure : .warning, "a new certificate is not served yet")]
    }
}

extension FleetTable.Site {
    /// Whether its certificate will be replaced in time.
    package var finding: Finding {
        let title = names.first ?? key
        if let problem {
            let kind = problem_kinds?.first.flatMap(ProblemKind.init)
            return Finding(
                .renewal, kind == .placeholder ? .warning : .failure, of: title, problem, remedy: remedy(kind))
        }
        switch renewal.flatMap(SiteRecord.Renewal.init) {
        case .renewer where is_unproven == true:
            return Finding(.renewal, .unknown, of: title, "no order with today's settings is known to have succeeded")
        case .renewer:
            return Finding(.renewal, .ok, of: title, "the renewer's last order has succeeded")
        case .server:
            return Finding(.renewal, .unknown, of: title, "not overdue, but only its web server can test the renewal")
        case .manual, nil:
            return .notRenewed(title)
        }
    }

    private func remedy(_ kind: ProblemKind?) -> String {
        switch (kind, renewal.flatMap(SiteRecord.Renewal.init)) {
        case (.noRenewer, _): "Run `kmsctl renewer setup` on one machine."
        case (.unsharedRenewal, _): "See \"From one server to many\" in fleet.md."
        case (.damagedChain, _), (_, .manual), (_, nil): "Store a certificate with `kmsctl cert import --replace`."
        case (_, .renewer): "On the renewer, `kmsctl renewer run` obtains the certificate, or says why it cannot."
        case (_, .server): "Run `kmsctl status` on its web server."
        }
    }
}

extension Finding {
    /// For a site that is left to its operator or to another program.
    package static func notRenewed(_ site: String) -> Finding {
        Finding(.renewal, .unknown, of: site, "not overdue, but kmsctl cannot see what renews it")
    }
}
