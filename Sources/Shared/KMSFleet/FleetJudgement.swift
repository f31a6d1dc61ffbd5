// SPDX-License-Identifier: Apache-2.0
import KMSChains

/// The table of who serves what, and what kmsd's metrics need besides.
package struct FleetJudgement: Sendable {
    /// How long a server may take to follow a new chain before that raises an alert.
    private static var graceSeconds: Int64 { 3 * FleetClock.reportInterval }
    private static var maxSitesNamed: Int { 10 }

    package private(set) var table: FleetTable = FleetTable()
    /// The validity of each key's current certificate, if one is known.
    package private(set) var currentValidity: [String: ClosedRange<Int64>] = [:]

    package init(_ view: FleetView) {
        var tallies: [SiteTally] = view.inventory.keys.map(SiteTally.init)
        var renewerStates: [String: SiteTally.RenewerState] = [:]
        for (number, machine) in view.machines.enumerated() where machine.role == .server {
            table.servers.append(Self.server(machine, number: number, in: view, &tallies))
        }
        let overdue = Dictionary(grouping: tallies.filter { $0.isOverdueAtRenewer(at: view.clock.now) }) {
            $0.key.groupID
        }
        for machine in view.machines where machine.role == .renewer {
            var row = Self.renewer(machine, in: view, &tallies)
            let late: Int = machine.groups.filter(view.isVisible).reduce(0) { $0 + (overdue[$1]?.count ?? 0) }
            if late > 0, machine.report != nil {
                row.problem = row.problem ?? "\(late) certificate\(late == 1 ? " is" : "s are") overdue for renewal"
                row.alert = row.alert ?? .failing
            }
            table.servers.append(row)
            for group in machine.groups where renewerStates[group] != .running {
                renewerStates[group] = machine.isSilent ? .silent : .running
            }
        }
        for tally in tallies where tally.isSite && view.isVisible(tally.key.groupID) {
            let group: String = tally.key.groupID
            if let chain = tally.key.chain, chain.isAuthority, !tally.isServed {
                let authority = FleetTable.Authority(
                    key: tally.key.name, group_id: group, not_before: chain.validity.lowerBound,
                    not_after: chain.validity.upperBound)
                table.authorities = (table.authorities ?? []) + [authority]
                continue
            }
            let renewer: SiteTally.RenewerState = renewerStates[group] ?? .missing
            currentValidity[tally.key.name] = tally.certificate.validity
            table.sites.append(tally.row(group: view.inventory.groups[group], renewer: renewer, at: view.clock.now))
        }
        table.sites.sort { $0.key < $1.key }
    }

    private static func server(
        _ machine: FleetView.Machine, number: Int, in view: FleetView, _ tallies: inout [SiteTally]
    ) -> FleetTable.Server {
        var row = emptyRow(of: machine, in: view)
        guard let report = machine.report else { return row }
        let isClone: Bool = [number - 1, number + 1].contains {
            view.machines.indices.contains($0) && view.machines[$0].role == .server
                && view.machines[$0].app.id == machine.app.id
        }
        let title: String = isClone ? "\(machine.app.name) (\(report.header.host))" : machine.app.name
        let server = SiteTally.Server(number: number, name: machine.app.name, title: title)
        var isStaleForLong = false
        var troubled: [ServerReport.Site] = []
        view.forEachSite(of: machine) { shared, key in
            if shared.hasFailure, troubled.count < maxSitesNamed { troubled.append(shared.site) }
            guard shared.site.isInUse else { return }
            let standing = view.standing(of: shared.site, key: key, on: machine)
            row.sites.add(standing)
            if let key { tallies[key].add(shared.site, standing, of: server) }
            let chain: FleetInventory.Chain? = key.flatMap { view.inventory.keys[$0].chain }
            if let expiry = shared.site.notAfter, chain?.isPlaceholder(shared.site) != true {
                row.not_after = min(row.not_after ?? expiry, expiry)
            }
            if standing == .stale, let chain, !chain.isRolledBack,
                shared.site.notBefore ?? 0 > chain.validity.lowerBound
            {
                row.is_ahead = true
            }
            // Only a report from after the grace period shows that the server does not follow.
            if standing == .stale, let chain, report.lastReport > chain.storedAt + graceSeconds {
                isStaleForLong = true
            }
        }
        if !troubled.isEmpty { row.troubled_sites = troubled }
        row.alert = alert(of: row) ?? (isStaleForLong ? .stale : nil)
        return row
    }

    private static func renewer(
        _ machine: FleetView.Machine, in view: FleetView, _ tallies: inout [SiteTally]
    ) -> FleetTable.Server {
        var row = emptyRow(of: machine, in: view)
        view.forEachSite(of: machine) { shared, key in
            // Its last run can have failed for a site that was removed since.
            guard let key else { return }
            row.sites.add(view.standing(of: shared.site, key: key, on: machine))
            tallies[key].isProven = shared.site.isUnproven != true
            tallies[key].provenAt = shared.site.provenAt
            if shared.site.isFailure { tallies[key].renewalFailure = shared.site.cause ?? shared.site.state }
            if let expiry = shared.site.notAfter, view.inventory.keys[key].chain?.isPlaceholder(shared.site) != true {
                row.not_after = min(row.not_after ?? expiry, expiry)
            }
        }
        row.alert = alert(of: row)
        return row
    }

    private static func emptyRow(of machine: FleetView.Machine, in view: FleetView) -> FleetTable.Server {
        var row = FleetTable.Server(name: machine.app.name, appID: machine.app.id, role: machine.role)
        row.group_id = machine.app.groups.first { machine.groups.contains($0) && view.isVisible($0) }
        row.group = row.group_id.flatMap { view.inventory.groups[$0] }
        row.host = machine.report?.header.host
        row.version = machine.report?.header.version
        row.last_report = machine.report?.lastReport
        row.is_silent = machine.isSilent
        row.predates_restore = machine.report?.header.predates_restore
        row.challenges = machine.report?.header.challenges
        row.problem = machine.report?.problem
        // The findings name the sites of all groups.
        if machine.groups.allSatisfy(view.isVisible) {
            row.findings = machine.report?.header.findings
            row.doubts = machine.report?.header.doubts
        }
        row.starts = machine.report?.header.starts
        row.lacks_nginx = machine.report?.header.lacks_nginx
        row.second_kms = machine.report?.header.second_kms
        row.unmanaged_keys = machine.report?.header.unmanaged_keys
        return row
    }

    private static func alert(of row: FleetTable.Server) -> FleetTable.Serving.Standing? {
        [.silent, .failing].first { $0 == row.standing }
    }
}
