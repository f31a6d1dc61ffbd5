// SPDX-License-Identifier: Apache-2.0
import ArgumentParser
import CommandSupport
import KMSAdmin
import KMSFleet
import KMSServing
import KMSSites

struct NginxStatus: ParsableCommand {
    static var configuration: CommandConfiguration {
        CommandConfiguration(
            commandName: "status", abstract: "List the TLS sites with their key, expiry, renewal and state.",
            discussion:
                "It changes nothing, and works while the KMS is down. It fails if the state of a site is a failure.")
    }

    @OptionGroup var options: ConnectionOptions
    @OptionGroup var nginx: NginxOption
    @OptionGroup var sites: SiteOption

    /// The time for handshakes and lookups, unless the sites are named.
    private static var surveyMilliseconds: Int { 1_000 }

    func run() throws {
        let depth: Survey.Depth = sites.names.isEmpty ? .sample(milliseconds: Self.surveyMilliseconds) : .everySite
        let survey = try nginx.survey(options, depth) {
            try sites.inSlot(of: options, $0.named(sites.names, what: "TLS site"))
        }
        let rows = StatusRow.all(survey.statuses)
        try Output.show(rows, asJSON: options.json) { text(rows, survey.statuses) }
        if survey.quickOnly > 0 {
            Output.note(
                "no time was left for the handshake and lookup of \(survey.quickOnly) of the sites. Use --site, or `kmsctl nginx check` for all handshakes"
            )
        }
        if let problem = survey.statuses.first(where: { $0.severity == .failure })?.problem {
            throw ExitCode(problem.code.exit.command.status)
        }
    }

    private func text(_ rows: [StatusRow], _ statuses: [SiteStatus]) -> String {
        func day(_ time: String?) -> String? { time.map { String($0.prefix { $0 != "T" }) } }
        var table = Table("SITE", "KEY", "EXPIRES", "RENEWED BY", "RENEWS", "STATE")
        for row in rows {
            table.add(
                row.names.first ?? row.site, row.key, day(row.not_after), row.renewed_by, day(row.renews_at),
                row.state)
        }
        return table.text(empty: "This NGINX has no TLS site.") + SiteProblem.all(in: statuses).text
    }
}
