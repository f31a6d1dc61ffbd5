// SPDX-License-Identifier: Apache-2.0

/// The metrics behind a fleet's alerts. kmsd serves them, and a cluster's renewer writes them.
package struct FleetGauges: Sendable {
    private enum State: String {
        case ok, stale, failing, silent, unreported, missing
    }

    private var servers: [State: Int] = [:]
    private var renewers: [State: Int] = [:]
    private var sitesWithProblem: Int = 0

    package init() {}

    package mutating func add(_ table: FleetTable, at now: Int64) {
        for row in table.servers {
            switch row.role {
            case .server: servers[Self.state(of: row), default: 0] += 1
            case .renewer: renewers[Self.state(of: row), default: 0] += 1
            }
        }
        var groupsWithoutRenewer: Set<String?> = []
        for site in table.sites {
            let problems = FleetRules.certificateProblems(of: site, at: now)
            if !problems.isEmpty { sitesWithProblem += 1 }
            if problems.contains(where: { $0.kind == .noRenewer }) { groupsWithoutRenewer.insert(site.group_id) }
        }
        renewers[.missing, default: 0] += groupsWithoutRenewer.count
    }

    private static func state(of machine: FleetTable.Server) -> State {
        guard let failure = FleetRules.problems(of: machine).first(where: { $0.level == .failure }) else {
            return machine.last_report == nil ? .unreported : .ok
        }
        switch failure.kind {
        case .serverSilent, .renewerSilent: return .silent
        case .serverStuck: return .stale
        default: return .failing
        }
    }

    package func write(to out: inout Exposition) {
        func samples(_ counts: [State: Int], _ states: [State]) -> [(labels: Exposition.Labels, value: Int)] {
            states.map { (["state": $0.rawValue], counts[$0, default: 0]) }
        }
        out.add(
            "kmsd_fleet_servers", .gauge, "Web servers by state.",
            samples: samples(servers, [.ok, .stale, .failing, .silent, .unreported]))
        out.add(
            "kmsd_fleet_renewers", .gauge, "Renewers by state.",
            samples: samples(renewers, [.ok, .failing, .silent, .unreported, .missing]))
        out.add("kmsd_fleet_site_problems", .gauge, "Sites whose renewal needs attention.", sitesWithProblem)
    }
}
