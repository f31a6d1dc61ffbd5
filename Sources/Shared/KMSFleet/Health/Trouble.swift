// SPDX-License-Identifier: Apache-2.0

/// A heading under which the console counts and filters findings, with the advice for a reader on another machine.
package struct Trouble: Codable, Sendable {
    /// Its value in the console's filter.
    let id: String
    let title: String
    let level: Finding.Level
    /// Commands are in backquotes.
    let remedy: String
    /// The words that follow a count, for one and for many; nil if a machine's heading covers it.
    let summary: [String]?

    private init(_ kind: FindingKind, _ id: String, _ title: String, summary: [String]?, remedy: String) {
        self.id = id
        self.title = title
        level = kind.row.level
        self.remedy = remedy
        self.summary = summary
    }

    static let serverRemedy: String = "Run `kmsctl status` on the server."
    private static let renewerRemedy: String = "Run `kmsctl status` on the renewer."
    private static let expiryRemedy: String =
        "Run `kmsctl site renew NAME` where the site is renewed, or store a certificate with `kmsctl cert import`."

    // MARK: Machines

    private static let failing: Trouble = .init(
        .serverFailing, "failing", "Failing", summary: ["server reports a failure.", "servers report a failure."],
        remedy: serverRemedy)
    private static let stopped: Trouble = .init(
        .renewerSilent, "stopped", "Renewer stopped", summary: ["renewer has stopped.", "renewers have stopped."],
        remedy: renewerRemedy)
    private static let unrenewed: Trouble = .init(
        .renewalFailed, "unrenewed", "Renewer failing", summary: ["renewer is failing.", "renewers are failing."],
        remedy: renewerRemedy)
    private static let stuck: Trouble = .init(
        .serverStuck, "stuck", "Stays stale", summary: ["server stays stale.", "servers stay stale."],
        remedy: serverRemedy
            + " If it has a newer certificate than the KMS, as after a restore, run `kmsctl site renew NAME` on the renewer."
    )
    private static let silent: Trouble = .init(
        .serverSilent, "silent", "Silent", summary: ["server is silent.", "servers are silent."],
        remedy: serverRemedy + " If it is retired, remove it with `kmsctl server remove`.")
    private static let misnamed: Trouble = .init(
        .wrongName, "misnamed", "Wrong name",
        summary: ["server has a certificate for other names.", "servers have a certificate for other names."],
        remedy: serverRemedy)
    private static let stale: Trouble = .init(
        .serverStale, "stale", "Stale", summary: ["server is stale.", "servers are stale."],
        remedy: "Run `kmsctl nginx sync` on the server, or wait for its timer.")
    private static let warning: Trouble = .init(
        .nodeDown, "warning", "Warning", summary: ["machine reports a warning.", "machines report a warning."],
        remedy: "Run `kmsctl status` on that machine.")

    /// The order is that of the console's lists.
    static let ofMachines: [Trouble] = [failing, stopped, unrenewed, stuck, stale, silent, misnamed, warning]

    static func of(_ finding: Finding, on role: ServerReport.Role) -> Trouble {
        switch finding.kind {
        case .renewerSilent: stopped
        case .serverSilent: silent
        case .serverStuck: stuck
        case .serverStale: stale
        case .wrongName, .missingName: misnamed
        case _ where finding.level != .failure: warning
        default: role == .server ? failing : unrenewed
        }
    }

    // MARK: Sites

    typealias Entry = (kind: FindingKind, trouble: Trouble)

    static let ofSites: [Entry] = [
        site(.siteExpired, "expired", "Expired", having: "an expired certificate", remedy: expiryRemedy),
        site(.serverFailing, "failing", "Failing", remedy: serverRemedy),
        site(
            .damagedChain, "damaged", "Damaged chain", having: "a stored chain that cannot be read",
            remedy: "Store the chain again with `kmsctl cert import --replace`."),
        site(.renewalFailed, "unrenewed", "Renewal failed", remedy: renewerRemedy),
        site(.renewerSilent, "stopped", "Renewer stopped", remedy: renewerRemedy),
        site(
            .noRenewer, "orphaned", "No renewer", having: "no renewer",
            remedy: "Run `kmsctl renewer setup --group GROUP` on one machine."),
        site(.siteExpiring, "expiring", "Expiring", having: "a certificate that expires soon", remedy: expiryRemedy),
        site(.serverStale, "stale", "Stale", remedy: stale.remedy),
        site(.serverSilent, "silent", "Silent server", remedy: silent.remedy),
        (.unsharedRenewal, unshared),
        site(
            .placeholder, "placeholder", "No certificate yet", having: "no certificate yet",
            remedy: "Wait for the renewer's next run, or store a certificate from your CA with `kmsctl cert import`."),
    ]

    private static let unshared: Trouble = .init(
        .unsharedRenewal, "unshared", "Needs a renewer",
        summary: ["site is renewed for only one of its servers.", "sites are renewed for only one of their servers."],
        remedy:
            "Run `kmsctl renewer setup`. Then repeat `kmsctl server add` and `kmsctl nginx adopt` for the server that renews."
    )

    private static func site(
        _ kind: FindingKind, _ id: String, _ title: String, having object: String? = nil, remedy: String
    ) -> Entry {
        let summary = object.map { ["site has \($0).", "sites have \($0)."] }
        return (kind, Trouble(kind, id, title, summary: summary, remedy: remedy))
    }
}

extension FleetTable {
    /// The table with the headings of each row's findings.
    package func withTroubles(at now: Int64) -> FleetTable {
        var table = self
        table.site_troubles = Trouble.ofSites.map(\.trouble)
        table.server_troubles = Trouble.ofMachines
        for (index, site) in sites.enumerated() {
            let kinds = FleetRules.problems(of: site, at: now).map(\.kind)
            table.sites[index].troubles = Trouble.ofSites.filter { kinds.contains($0.kind) }.map(\.trouble.id)
        }
        for (index, machine) in servers.enumerated() {
            let ids = FleetRules.problems(of: machine).map { Trouble.of($0, on: machine.role).id }
            table.servers[index].troubles = Trouble.ofMachines.map(\.id).filter(ids.contains)
        }
        return table
    }
}
