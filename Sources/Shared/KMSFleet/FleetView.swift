// SPDX-License-Identifier: Apache-2.0

/// Compares reports with the stored chains, for a reader of some groups. All results are pure functions of the inputs.
package struct FleetView {
    /// A host that has reported, or an app that should.
    struct Machine {
        let app: FleetInventory.App
        let role: ServerReport.Role
        /// The groups against whose keys its report counts.
        let groups: Set<String>
        let report: ReceivedReport?
        let isSilent: Bool
    }

    let inventory: FleetInventory
    package let clock: FleetClock
    private let visibleGroups: Set<String>?
    private let keyIndex: [String: Int]
    private(set) var machines: [Machine] = []

    /// - Parameter visibleGroups: nil for all.
    package init(
        _ inventory: FleetInventory, reports: [ReceivedReport], visibleGroups: Set<String>?, clock: FleetClock
    ) {
        self.inventory = inventory
        self.clock = clock
        self.visibleGroups = visibleGroups
        keyIndex = Dictionary(inventory.keys.enumerated().map { ($1.name, $0) }) { first, _ in first }
        let reportsByApp: [String: [ReceivedReport]] = Dictionary(grouping: reports, by: \.appID)
        let groupsWithRenewer = Set(inventory.apps.filter { $0.role == .renewer }.flatMap(\.managedGroups))
        for app in inventory.apps.sorted(by: { $0.name < $1.name }) {
            let own: [ReceivedReport] = reportsByApp[app.id] ?? []
            addServers(of: app, own.filter { $0.header.role == .server })
            // Another app's run says nothing about the timer of a group's own renewer.
            let renewed = app.managedGroups.filter { app.role == .renewer || !groupsWithRenewer.contains($0) }
            addRenewer(app, of: renewed, own.filter { $0.header.role == .renewer })
        }
    }

    private mutating func addServers(of app: FleetInventory.App, _ reports: [ReceivedReport]) {
        guard visibleGroups == nil || app.groups.contains(where: isVisible) else { return }
        let groups = Set(app.groups)
        if reports.isEmpty, app.role == .server {
            machines.append(Machine(app: app, role: .server, groups: groups, report: nil, isSilent: false))
        }
        for report in reports.sorted(by: { $0.header.host < $1.header.host }) {
            let isSilent = clock.isSilent(since: report.lastReport)
            machines.append(Machine(app: app, role: .server, groups: groups, report: report, isSilent: isSilent))
        }
    }

    /// A renewer is one machine, so only the app's latest report is used.
    private mutating func addRenewer(_ app: FleetInventory.App, of groups: [String], _ reports: [ReceivedReport]) {
        let report: ReceivedReport? = reports.max { ($0.lastReport, $0.id) < ($1.lastReport, $1.id) }
        guard groups.contains(where: isVisible), app.role == .renewer || report != nil else { return }
        let isSilent = clock.isSilent(since: report?.lastReport ?? app.createdAt)
        machines.append(Machine(app: app, role: .renewer, groups: Set(groups), report: report, isSilent: isSilent))
    }

    func isVisible(_ group: String) -> Bool { visibleGroups?.contains(group) ?? true }

    /// Visits the entries of a report that are visible, each with the index of its key.
    ///
    /// The index is nil unless the key is in the sender's groups. Such an entry concerns only the sender.
    func forEachSite(of machine: Machine, _ body: (SharedSite, _ key: Int?) -> Void) {
        let showsUnknownKeys: Bool = machine.app.groups.first.map(isVisible) ?? true
        for shared in machine.report?.sites ?? [] {
            if let index = keyIndex[shared.site.key], machine.groups.contains(inventory.keys[index].groupID) {
                if isVisible(inventory.keys[index].groupID) { body(shared, index) }
            } else if showsUnknownKeys {
                body(shared, nil)
            }
        }
    }

    func standing(of site: ServerReport.Site, key: Int?, on machine: Machine) -> FleetTable.Serving.Standing {
        if machine.isSilent { return .silent }
        return site.standing(beside: machine.role == .server ? key.flatMap { inventory.keys[$0].chain } : nil)
    }

    /// What the web servers have reported for a key. They can still report a deleted one.
    package func servings(ofKey name: String) -> [FleetTable.Serving] {
        let servers: [Machine] = machines.filter { $0.role == .server }
        guard let index = keyIndex[name] else {
            return servings(of: servers) { $0 == nil }.filter { $0.site.key == name }
        }
        return servings(of: servers) { $0 == index }
    }

    /// - Parameter host: nil for all hosts of the app.
    package func servings(ofApp id: String, host: String?) -> [FleetTable.Serving] {
        servings(of: machines.filter { $0.app.id == id && (host == nil || $0.report?.header.host == host) }) { _ in true
        }
    }

    private func servings(of machines: [Machine], where isWanted: (_ key: Int?) -> Bool) -> [FleetTable.Serving] {
        var found: [FleetTable.Serving] = []
        for machine in machines {
            guard let report = machine.report else { continue }
            forEachSite(of: machine) { shared, key in
                guard shared.site.isInUse, isWanted(key) else { return }
                found.append(
                    FleetTable.Serving(
                        server: machine.app.name, host: report.header.host, lastReport: report.lastReport,
                        standing: standing(of: shared.site, key: key, on: machine), site: shared.site))
            }
        }
        return found
    }
}

extension ServerReport.Site {
    func standing(beside chain: FleetInventory.Chain?) -> FleetTable.Serving.Standing {
        if isFailure { return .failing }
        guard let chain, !chain.isPlaceholder, let serial else { return .current }
        // Private CAs reuse serial numbers.
        let expiry: Int64 = chain.validity.upperBound
        if serial == chain.serial, notAfter ?? expiry == expiry { return .current }
        let isAhead: Bool = notBefore ?? 0 >= chain.validity.lowerBound || notAfter ?? 0 > expiry
        return hasOwnCertificate == true && isAhead ? .current : .stale
    }
}
