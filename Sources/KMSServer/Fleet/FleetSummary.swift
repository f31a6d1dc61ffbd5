// SPDX-License-Identifier: Apache-2.0
internal import KMSFleet

/// The figures of all accounts for the metrics, so that a scrape builds no table.
struct FleetSummary: Sendable {
    private enum State: String {
        case ok, stale, failing, silent, unreported, missing
    }

    private var servers: [State: Int] = [:]
    private var renewers: [State: Int] = [:]
    private var sitesWithProblem: Int = 0
    var reportBytes: Int = 0
    /// When the served certificate became valid, by the ID of the stored one that it has replaced.
    var servedStarts: [String: Int64] = [:]

    mutating func add(_ judgement: FleetJudgement) {
        for row in judgement.table.servers {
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
        renewers[.missing, default: 0] += judgement.groupsWithoutRenewer.count
        sitesWithProblem += judgement.table.sites.count { $0.problem != nil }
    }

    func write(to out: inout Exposition) {
        func samples(_ counts: [State: Int], _ states: [State]) -> [(labels: Exposition.Labels, value: UInt64)] {
            states.map { (["state": $0.rawValue], UInt64(counts[$0, default: 0])) }
        }
        out.add(
            "kmsd_fleet_servers", .gauge, "Web servers by state.",
            samples: samples(servers, [.ok, .stale, .failing, .silent, .unreported]))
        out.add(
            "kmsd_fleet_renewers", .gauge, "Renewers by state.",
            samples: samples(renewers, [.ok, .failing, .silent, .unreported, .missing]))
        out.add("kmsd_fleet_site_problems", .gauge, "Sites whose renewal needs attention.", sitesWithProblem)
        out.add("kmsd_fleet_report_bytes", .gauge, "Estimated memory of the servers' reports.", reportBytes)
    }
}
