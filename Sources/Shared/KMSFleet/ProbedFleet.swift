// SPDX-License-Identifier: Apache-2.0

/// The table of who serves what, from handshakes instead of reports.
package struct ProbedFleet {
    /// What one address has sent for each key of the inventory, in that order.
    package typealias Server = (address: String, sites: [ServerReport.Site], outage: String?)

    package private(set) var table: FleetTable = FleetTable()
    /// By the key of each site.
    package private(set) var servings: [String: [FleetTable.Serving]] = [:]

    /// - Parameter renewedGroups: the groups that have a renewer. Nothing shows whether it runs.
    package init(_ inventory: FleetInventory, renewedGroups: Set<String>, servers: [Server], at now: Int64) {
        var tallies = inventory.keys.map(SiteTally.init)
        for (number, (address, sites, outage)) in servers.enumerated() {
            for (index, site) in zip(tallies.indices, sites) {
                let standing = outage == nil ? site.standing(beside: tallies[index].key.chain) : .silent
                tallies[index].add(site, standing, of: .init(number: number, name: address, title: address))
                servings[site.key, default: []].append(
                    .init(
                        server: address, host: address, lastReport: outage == nil ? now : 0, standing: standing,
                        site: site))
            }
            var row = FleetTable.Server(name: address, appID: address, role: .server)
            row.last_report = now
            row.findings = Finding.merged(sites.compactMap(\.failure))
            if let outage { row.findings = [Finding(.serverSilent, "it does not respond: \(outage)")] }
            table.servers.append(row)
        }
        table.sites = tallies.filter(\.isSite).sorted { $0.key.name < $1.key.name }.map { tally in
            let group = tally.key.groupID
            return tally.row(
                group: inventory.groups[group], renewer: renewedGroups.contains(group) ? .running : .missing, at: now)
        }
    }
}
