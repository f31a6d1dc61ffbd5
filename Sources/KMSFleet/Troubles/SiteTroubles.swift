// SPDX-License-Identifier: Apache-2.0
import KMSChains
import KMSModel

extension FleetTable.Site {
    private typealias Rule = TroubleRule<Self>
    private typealias Server = FleetTable.Server

    private static var expiryRemedy: String {
        "Run `kmsctl site renew NAME` where the site is renewed, or store a certificate with `kmsctl cert import`."
    }

    /// The worst is first.
    static var rules: [TroubleRule<Self>] {
        [
            Rule(
                "expired", "Expired", .failure,
                summary: ("site has an expired certificate.", "sites have an expired certificate."),
                remedy: expiryRemedy
            ) { $0.isExpired ? [(.renewal, $0.problem ?? "a server's certificate has expired")] : [] },
            Rule("failing", "Failing", .failure, remedy: Server.remedy) { $0.cause(inServers: \.failing) },
            Rule(
                "damaged", "Damaged chain", .failure,
                summary: (
                    "site has a stored chain that cannot be read.", "sites have a stored chain that cannot be read."
                ),
                remedy: "Store the chain again with `kmsctl cert import --replace`."
            ) { $0.cause(.damagedChain) },
            Rule("unrenewed", "Renewal failed", .failure, remedy: Server.renewerRemedy) { $0.cause(.renewalFailed) },
            Rule("stopped", "Renewer stopped", .failure, remedy: Server.renewerRemedy) { $0.cause(.renewerSilent) },
            Rule(
                "orphaned", "No renewer", .failure, summary: ("site has no renewer.", "sites have no renewer."),
                remedy: "Run `kmsctl renewer setup --group GROUP` on one machine."
            ) { $0.cause(.noRenewer) },
            Rule(
                "expiring", "Expiring", .failure,
                summary: ("site has a certificate that expires soon.", "sites have a certificate that expires soon."),
                remedy: expiryRemedy
            ) { $0.isExpired ? [] : $0.cause(.expiry) },
            Rule("stale", "Stale", .warning, remedy: Server.staleRemedy) { $0.cause(inServers: \.stale) },
            Rule("silent", "Silent server", .failure, remedy: Server.silenceRemedy) { $0.cause(inServers: \.silent) },
            Rule(
                "unshared", "Needs a renewer", .failure,
                summary: (
                    "site is renewed for only one of its servers.", "sites are renewed for only one of their servers."
                ),
                remedy:
                    "Run `kmsctl renewer setup`. Then repeat `kmsctl server add` and `kmsctl nginx adopt` for the server that renews."
            ) { $0.cause(.unsharedRenewal) },
            Rule(
                "placeholder", "No certificate yet", .warning,
                summary: ("site has no certificate yet.", "sites have no certificate yet."),
                remedy:
                    "Wait for the renewer's next run, or store a certificate from your CA with `kmsctl cert import`."
            ) { $0.cause(.placeholder) },
        ]
    }

    private var title: String { names.first ?? key }

    package var problems: [Finding] { Self.rules.flatMap { $0.findings(of: self, titled: title) } }

    /// Whether its certificate will be replaced in time. The servers' rows answer the other questions.
    package var finding: Finding {
        if let problem = problems.first(where: { $0.question == .renewal }) { return problem }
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

    /// A stale server's certificate can expire before the site's own.
    private var isExpired: Bool {
        [effective_not_after, served_not_after].contains { $0 ?? .max < Timestamp.now.seconds }
    }

    private func cause(_ kind: ProblemKind) -> [Rule.Cause] {
        guard let problem, problem_kinds?.contains(kind.rawValue) == true else { return [] }
        return [(.renewal, problem)]
    }

    private func cause(inServers count: KeyPath<FleetTable.Counts, Int>) -> [Rule.Cause] {
        guard servers[keyPath: count] > 0 else { return [] }
        return [(.serving, "not current on " + behind.joined(separator: ", "))]
    }
}

extension Finding {
    /// For a site that is left to its operator or to another program.
    package static func notRenewed(_ site: String) -> Finding {
        Finding(.renewal, .unknown, of: site, "not overdue, but kmsctl cannot see what renews it")
    }
}
