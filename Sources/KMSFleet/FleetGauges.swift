// SPDX-License-Identifier: Apache-2.0

/// The metrics behind a fleet's alerts. kmsd serves them, and a cluster's renewer writes them.
package struct FleetGauges: Sendable {
    package typealias Gauge = (name: String, help: String, samples: [(state: String?, value: Int)])

    private enum State: String {
        case ok, stale, failing, silent, unreported, missing
    }

    private var servers: [State: Int] = [:]
    private var renewers: [State: Int] = [:]
    private var sitesWithProblem: Int = 0

    package init() {}

    package mutating func add(_ table: FleetTable) {
        for row in table.servers {
            let state: State =
                switch row.alert {
                case .stale: .stale
                case .failing: .failing
                case .silent: .silent
                case .current, nil: row.last_report == nil ? .unreported : .ok
                }
            switch row.role {
            case .server: servers[state, default: 0] += 1
            case .renewer: renewers[state, default: 0] += 1
            }
        }
        let orphans = table.sites.filter {
            $0.problem_kinds?.contains(FleetTable.Site.ProblemKind.noRenewer.rawValue) == true
        }
        renewers[.missing, default: 0] += Set(orphans.map(\.group_id)).count
        sitesWithProblem += table.sites.count { $0.problem != nil }
    }

    package var all: [Gauge] {
        func samples(_ counts: [State: Int], _ states: [State]) -> [(state: String?, value: Int)] {
            states.map { ($0.rawValue, counts[$0, default: 0]) }
        }
        return [
            (
                "kmsd_fleet_servers", "Web servers by state.",
                samples(servers, [.ok, .stale, .failing, .silent, .unreported])
            ),
            (
                "kmsd_fleet_renewers", "Renewers by state.",
                samples(renewers, [.ok, .failing, .silent, .unreported, .missing])
            ),
            ("kmsd_fleet_site_problems", "Sites whose renewal needs attention.", [(nil, sitesWithProblem)]),
        ]
    }
}
