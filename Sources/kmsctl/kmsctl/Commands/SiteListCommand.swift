// SPDX-License-Identifier: Apache-2.0
import ArgumentParser
import CommandSupport
import KMSAdmin
import KMSFleet
import KMSModel
import KMSRenewal
import KMSServing
import KMSSites

struct SiteListCommand: ParsableCommand {
    static var configuration: CommandConfiguration {
        CommandConfiguration(
            commandName: "list", abstract: "List the sites with their certificates, and who serves what.",
            discussion: """
                The servers report to kmsd, OpenBao and Vault. With another KMS, name them with --connect. The command \
                fails if a site has a problem, or if a server is stale, failing or silent.
                """)
    }

    @OptionGroup var options: ConnectionOptions
    @Argument(help: ArgumentHelp("Server names or keys of the sites to show with each server.", valueName: "name"))
    var names: [String] = []
    @Option(help: "List only this group's sites.")
    var group: String?
    @Option(
        help: ArgumentHelp(
            "Make a handshake for each site with this server, instead of using reports. Can be repeated.",
            valueName: "host[:port]"))
    var connect: [String] = []
    @OptionGroup var directory: RenewerStateOption

    private struct Row: Encodable {
        let key: String
        let names: [String]
        let group: String?
        let key_type: String?
        let serial: String?
        let not_after: String?
        let served_not_after: String?
        let renewal: String?
        var unproven: Bool?
        let servers: FleetTable.Counts
        let behind: [String]
        let problem: String?
        let needs_attention: Bool
        let servings: [ServingRow]?

        init(_ site: FleetTable.Site, servings: [FleetTable.Serving]?) {
            let counts: FleetTable.Counts = site.servers
            key = site.key
            names = site.names
            group = site.group
            key_type = site.key_type
            serial = site.is_chain_outdated == true ? nil : site.serial
            not_after = FleetText.time(site.effective_not_after)
            served_not_after = FleetText.time(site.served_not_after)
            renewal = site.renewal
            unproven = site.is_unproven
            servers = counts
            behind = site.behind
            problem = site.problem
            needs_attention = !FleetRules.problems(of: site, at: Timestamp.now.seconds).isEmpty
            self.servings = servings?.map(ServingRow.init)
        }

        var title: String { names.first ?? key }
    }

    private typealias Findings = (rows: [Row], servers: [FleetTable.Server], hasServers: Bool)

    func validate() throws {
        guard connect.allSatisfy({ FleetProbe($0) != nil }) else {
            throw ValidationError(
                "--connect must have the form HOST or HOST:PORT, as in web1:443 or [2001:db8::1]:443.")
        }
    }

    func run() throws {
        let found = try findings()
        try Output.show(found.rows, asJSON: options.json) { text(found) }
        let troubled: [String] = serverProblems(found.servers)
        if options.json { troubled.forEach(Output.note) }
        guard found.rows.contains(where: \.needs_attention) || !troubled.isEmpty else { return }
        throw ExitCode(CommandFailure.Code.data.exit.command.status)
    }

    /// Without a login, root on a renewer's machine sees the groups that it renews.
    private func findings() throws -> Findings {
        try CommandAccess(options, state: directory.state).onSites(.read, group: group) { session in
            let kms = try session.get()
            return try find(kms, group.flatMap(kms.id(ofGroup:)))
        } asRenewers: { all in
            let renewers = try names.first.map { try CommandAccess.renewers(withSite: $0, among: all) } ?? all
            // A list of all sites must be complete.
            let parts = try renewers.map { try find($0.session.get(), $0.settings.groupID) }
            return (parts.flatMap(\.rows), parts.flatMap(\.servers), parts.allSatisfy(\.hasServers))
        }
    }

    private func find(_ kms: any KeyManager, _ groupID: String?) throws -> Findings {
        if connect.isEmpty,
            let table = try kms.readingReports(asJSON: options.json, { try kms.fleet(ofGroup: groupID) })
        {
            guard !names.isEmpty else { return (table.sites.map { Row($0, servings: nil) }, table.servers, true) }
            return (try chosen(table.sites).map { Row($0, servings: try kms.servings(ofKey: $0.key)) }, [], true)
        }
        guard kms.hasChainStore || (!names.isEmpty && !connect.isEmpty) else {
            throw CommandFailure(
                .input, "kmsctl stores no certificates in this KMS, so it knows no sites",
                remedy: "Specify server names and servers: kmsctl site list NAME --connect HOST.")
        }
        let survey: ProbedFleet = try FleetSurvey(
            kms, groupID: groupID, names: names, servers: connect.compactMap(FleetProbe.init)
        ).result
        var rows = survey.table.sites.map { Row($0, servings: survey.servings[$0.key]) }
        // Only the renewer's report shows that.
        for index in rows.indices { rows[index].unproven = nil }
        return (rows, survey.table.servers, !connect.isEmpty)
    }

    private func chosen(_ sites: [FleetTable.Site]) throws -> [FleetTable.Site] {
        var keys: Set<String> = []
        for name in names {
            let matches: [FleetTable.Site] = sites.filter { SiteMatch(name, key: $0.key, names: $0.names) != nil }
            guard !matches.isEmpty else { throw FleetTable.noSite(name) }
            keys.formUnion(matches.map(\.key))
        }
        return sites.filter { keys.contains($0.key) }
    }

    /// A server can fail for a site that has no row, because its key is gone.
    private func serverProblems(_ servers: [FleetTable.Server]) -> [String] {
        Finding.merged(servers.flatMap(FleetRules.problems).filter { $0.level == .failure }).map(\.text)
    }

    private func text(_ found: Findings) -> String {
        var table: Table = Table("SITE", "KEY", "TYPE", "GROUP", "SERIAL", "EXPIRES", "RENEWED BY", "SERVERS")
        var sitesByProblem: [String: [String]] = [:]
        for row in found.rows {
            table.add(
                row.title, row.key, row.key_type, row.group, row.serial, FleetText.day(row.not_after), row.renewal,
                FleetText.summary(row.servers))
            let behind: String? = row.behind.isEmpty ? nil : "not current on " + row.behind.joined(separator: ", ")
            for case let problem? in [row.problem, behind] { sitesByProblem[problem, default: []].append(row.title) }
        }
        var lines: [String] = sitesByProblem.map { "\(Output.firstFew($0.value)): \($0.key)" }.sorted()
        lines += serverProblems(found.servers)
        let untested = found.rows.filter { $0.unproven == true && $0.problem == nil }.map(\.title)
        if !untested.isEmpty {
            lines.append(
                "The renewer has not reported a successful order yet for \(Output.firstFew(untested))."
                    + " Its next runs test that, after waiting up to an hour for servers that are not adopted.")
        }
        if names.isEmpty, connect.isEmpty, found.rows.contains(where: { !$0.behind.isEmpty }) {
            lines.append("`kmsctl site list NAME` shows each server of a site.")
        }
        let unknown: [String] = found.servers.filter { $0.role == .server && $0.last_report == nil }.map(\.name)
        if !unknown.isEmpty { lines.append("These servers have never reported: \(Output.firstFew(unknown)).") }
        let restored = found.servers.filter { $0.role == .server && $0.predates_restore == true }.map(\.name)
        if !restored.isEmpty {
            lines.append("What these servers serve is unknown since the restore: \(Output.firstFew(restored)).")
        }
        if !found.hasServers, !found.rows.isEmpty { lines.append("To see what the servers serve, add --connect HOST.") }
        let details: [ServingRow] = found.rows.flatMap { $0.servings ?? [] }.filter {
            !names.isEmpty || $0.standing == .stale || $0.standing == .failing
        }
        let notes: String = lines.map { "\n" + Output.printable($0) }.joined()
        return table.text(empty: "There is no site. Add one: kmsctl site add NAME.") + ServingRow.text(details)
            + (notes.isEmpty ? "" : "\n" + notes)
    }
}
