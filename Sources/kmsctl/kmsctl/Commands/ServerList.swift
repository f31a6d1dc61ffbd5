// SPDX-License-Identifier: Apache-2.0
import ArgumentParser
import CommandSupport
import FortanixAPI
import KMSAdmin
import KMSFleet
import KMSModel

struct ServerList: ParsableCommand {
    static var configuration: CommandConfiguration {
        CommandConfiguration(
            commandName: "list", abstract: "List the web servers and renewers, with what they have reported.")
    }

    @OptionGroup var options: ConnectionOptions
    @Argument(help: "Show only this server, with each of its sites.")
    var name: String?

    /// One machine. Clones share an app.
    private struct Host: Encodable {
        let host: String?
        let version: String?
        let last_report: String?
        let standing: FleetTable.Serving.Standing?
        let predates_restore: Bool?
        let sites: FleetTable.Counts
        let not_after: String?
        let problem: String?
        var servings: [ServingRow]?

        init(_ server: FleetTable.Server) {
            host = server.host
            version = server.version
            last_report = FleetText.time(server.last_report)
            standing = server.standing
            predates_restore = server.predates_restore
            sites = server.sites
            not_after = FleetText.time(server.not_after)
            problem = server.problem
        }
    }

    private struct Row: Encodable {
        let name: String
        let role: ServerReport.Role
        let groups: [GroupReference]
        let enabled: Bool
        let last_used: String?
        let import_until: String?
        let hosts: [Host]
    }

    func run() throws {
        let client: any KeyManager = try options.connect(for: .servers)
        defer { client.close() }
        let reported = try client.readingReports(asJSON: options.json, client.allReportedServers) ?? []
        let machines: [String: [FleetTable.Server]] = Dictionary(grouping: reported, by: \.name)
        let servers: [any ServerEntry] = try client.servers(including: Set(machines.keys))
        let rows: [Row] = try servers.filter { name == nil || $0.name == name }.map {
            try row(of: $0, machines[$0.name] ?? [], client)
        }
        if let name, rows.isEmpty {
            throw CommandFailure(.notFound, "there is no server \"\(name)\"", remedy: "See `kmsctl server list`.")
        }
        try Output.show(rows, asJSON: options.json) { text(rows) }
    }

    private func row(of server: any ServerEntry, _ machines: [FleetTable.Server], _ client: any KeyManager) throws
        -> Row
    {
        var expiry: String? = "unknown"
        // An auditor cannot read credentials.
        do { expiry = try server.importExpiry()?.rfc3339 } catch let failure as CommandFailure where failure.isRefusal {
        }
        let hosts: [Host] = try machines.filter { $0.standing != nil }.map { machine in
            var host: Host = Host(machine)
            if name != nil { host.servings = try client.servings(of: machine).map(ServingRow.init) }
            return host
        }
        let isRenewer: Bool = machines.isEmpty ? server.isRenewer : machines.allSatisfy { $0.role == .renewer }
        return Row(
            name: server.name, role: isRenewer ? .renewer : .server,
            groups: server.groups.map { GroupReference(id: $0.id, name: $0.name) },
            enabled: server.isEnabled, last_used: server.lastUse,
            import_until: expiry, hosts: hosts)
    }

    private func text(_ rows: [Row]) -> String {
        var table: Table = Table(
            "NAME", "GROUPS", "ENABLED", "LAST USED", "CAN IMPORT UNTIL", "ROLE", "HOST", "LAST REPORT", "STANDING",
            "EXPIRES", "SITES")
        var problems: [String] = []
        for row in rows {
            let known: [String?] = [
                row.name, GroupReference.list(row.groups), row.enabled ? "yes" : "no", row.last_used, row.import_until,
                row.role.rawValue,
            ]
            if row.hosts.isEmpty { table.add(known + [String?](repeating: nil, count: 5)) }
            for host in row.hosts {
                let report: [String?] = [
                    host.host, host.last_report, host.predates_restore == true ? "unknown" : host.standing?.rawValue,
                    FleetText.day(host.not_after),
                    FleetText.summary(host.sites),
                ]
                table.add(known + report)
                if let problem = host.problem { problems.append("\n" + Output.printable("\(row.name): \(problem)")) }
            }
        }
        let details: [ServingRow] = rows.flatMap(\.hosts).flatMap { $0.servings ?? [] }
        return table.text(empty: "There is no server. Add one: kmsctl server add NAME.") + ServingRow.text(details)
            + (problems.isEmpty ? "" : "\n" + problems.joined())
    }
}
