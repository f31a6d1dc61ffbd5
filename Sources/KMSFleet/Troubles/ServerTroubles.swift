// SPDX-License-Identifier: Apache-2.0
import KMSModel

extension FleetTable.Server {
    private typealias Rule = TroubleRule<Self>

    static var remedy: String { "Run `kmsctl status` on the server." }
    static var staleRemedy: String { "Run `kmsctl nginx sync` on the server, or wait for its timer." }
    static var silenceRemedy: String {
        "Run `kmsctl status` on the server. If it is retired, remove it with `kmsctl server remove`."
    }
    static var renewerRemedy: String { "Run `kmsctl status` on the renewer." }

    /// The worst is first.
    static var rules: [TroubleRule<Self>] {
        [
            Rule(
                "failing", "Failing", .failure, summary: ("server reports a failure.", "servers report a failure."),
                remedy: remedy
            ) { $0.role == .server ? $0.failures : [] },
            Rule(
                "stopped", "Renewer stopped", .failure, summary: ("renewer has stopped.", "renewers have stopped."),
                remedy: renewerRemedy
            ) { $0.role == .renewer && $0.is_silent ? [(.renewal, $0.silence)] : [] },
            Rule(
                "unrenewed", "Renewer failing", .failure, summary: ("renewer is failing.", "renewers are failing."),
                remedy: renewerRemedy
            ) { $0.role == .renewer ? $0.failures : [] },
            Rule(
                "stuck", "Stays stale", .failure, summary: ("server stays stale.", "servers stay stale."),
                remedy:
                    "Run `kmsctl status` on the server. If it has a newer certificate than the KMS, as after a restore, run `kmsctl site renew NAME` on the renewer."
            ) { $0.alert == .stale ? [(.renewal, "it does not follow the stored certificate")] : [] },
            Rule(
                "stale", "Stale", .warning, summary: ("server is stale.", "servers are stale."), remedy: staleRemedy
            ) { $0.sites.stale > 0 && $0.alert != .stale ? [(.serving, "a new certificate is not served yet")] : [] },
            Rule(
                "silent", "Silent", .failure, summary: ("server is silent.", "servers are silent."),
                remedy: silenceRemedy
            ) { $0.role == .server && $0.is_silent ? [(.serving, $0.silence)] : [] },
            Rule(
                "misnamed", "Wrong name", .warning,
                summary: ("server has a certificate for other names.", "servers have a certificate for other names."),
                remedy: remedy
            ) { $0.causes { $0.state == SiteState.wrongName.rawValue && !$0.isFailure } },
        ]
    }

    package var title: String { host == nil || host == name ? name : "\(name) (\(host ?? ""))" }

    /// The worst that is known about it; nil if it has never reported, and need not have.
    package var standing: FleetTable.Serving.Standing? {
        if is_silent { return .silent }
        if !failures.isEmpty { return .failing }
        if sites.stale > 0 { return .stale }
        return last_report == nil ? nil : .current
    }

    package var problems: [Finding] { Self.rules.flatMap { $0.findings(of: self, titled: title) } }

    /// Its problems, and a web server's answers to the other questions.
    package var findings: [Finding] {
        let problems = problems
        guard role == .server else { return problems }
        let open = [Finding.Question.serving, .restart, .failover].filter { question in
            !problems.contains { $0.question == question }
        }
        return problems
            + open.map { question in
                guard let success = success(at: question) else {
                    return Finding(
                        question, .unknown, of: title, "the server has not confirmed this in a recent report")
                }
                return Finding(question, .ok, of: title, success)
            }
    }

    private func success(at question: Finding.Question) -> String? {
        // After an outage or a restore, an old report does not make a server silent.
        guard let last_report, !FleetClock(now: Timestamp.now.seconds).isSilent(since: last_report) else { return nil }
        switch question {
        case .serving where sites.failing == 0: return "the last sync found no failure"
        case .restart where starts == true: return "NGINX passed its test at the last sync"
        case .failover where second_kms?.isEmpty == true: return "no second KMS is configured"
        case .failover where second_kms != nil && sites.failing == 0: return "the second KMS was ready at the last sync"
        default: return nil
        }
    }

    private var silence: String {
        guard let last_report else { return "it has never reported" }
        // A survey by handshakes gives an unreachable server this time.
        if last_report == 0, let problem { return problem }
        return "its last report is from \(Timestamp(seconds: last_report).rfc3339)"
    }

    private var failures: [Rule.Cause] {
        guard !is_silent else { return [] }
        var found: [Rule.Cause] = []
        if let problem { found.append((starts == false ? .restart : .renewal, problem)) }
        found += causes { $0.isFailure || $0.state == SiteState.formerKey.rawValue }
        if sites.failing > troubled_sites?.count(where: \.isFailure) ?? 0 {
            found.append(
                (
                    role == .server ? .serving : .renewal,
                    "\(sites.failing) of its sites \(sites.failing == 1 ? "has" : "have") failed"
                ))
        }
        for second in second_kms ?? [] {
            if let problem = second.problem { found.append((.failover, "\(second.endpoint): \(problem)")) }
        }
        return found
    }

    /// One entry for all sites with the same cause.
    private func causes(where isWanted: (ServerReport.Site) -> Bool) -> [Rule.Cause] {
        let findings = (troubled_sites ?? []).filter(isWanted).map { site in
            Finding(
                SiteState(rawValue: site.state)?.question ?? .renewal, .failure, of: site.name, site.cause ?? site.state
            )
        }
        return Finding.merged(findings).map { ($0.question, $0.subjects.joined(separator: ", ") + ": " + $0.detail) }
    }
}
