// SPDX-License-Identifier: Apache-2.0
import CommandSupport
import FortanixAPI
import KMSBackend
import KMSChains
import KMSClient
import KMSFleet
import KMSModel
import KMSSupport

/// The reports in a cluster. kmsctl judges them with kmsd's code.
extension OtherKMS {
    private var groupName: String { slot.group ?? "" }
    private var renewerHolder: RoleHolder { RoleHolder(.renewer, name: groupName, group: groupName) }
    /// Senders and readers use the cluster's clock, so that their own ones neither cause nor hide an alarm.
    private var clusterTime: Int64 { Timestamp.now.seconds + clockOffset }

    /// A rotation relies on the reports, so a policy that lacks their mount is an error.
    func enableReports(for holder: RoleHolder) throws {
        do {
            try backend.reportStore?.enableReports(for: holder, deadline: deadline)
        } catch {
            guard error.kind == .forbidden || error.kind == .conflict else { return try perform { throw error } }
            throw CommandFailure(
                .refused, "cannot set up the reports of \(holder.name): \(error.message)",
                remedy: error.remedy ?? "Use the administrator's policy of openbao.md, and repeat this command.")
        }
    }

    package func send(_ report: ServerReport) throws {
        guard let store = backend.reportStore,
            let holder = report.role == .server ? store.ownServer(deadline: deadline) : renewerHolder
        else { return }
        let now = clusterTime
        let text = try StoredReport(report, at: now).text(maxBytes: store.maxReportBytes)
        _ = try ifReportsAreKept {
            try store.setReport(text, of: holder, host: report.host, deadline: deadline)
            // Only the holder can delete the report of a host that is gone. Each run checks a few.
            for host in try store.hosts(of: holder, deadline: deadline).filter({ $0 != report.host }).shuffled().prefix(
                3)
            {
                guard let other = try read(holder, host, store, at: now),
                    other.report.version.isEmpty || FleetClock(now: now).isSilent(since: other.time)
                else { continue }
                try store.setReport(nil, of: holder, host: host, deadline: deadline)
            }
        }
    }

    package func fleet(ofGroup id: String?) throws -> FleetTable? {
        try view(of: inventory).map { FleetJudgement($0).table }
    }

    package func reportedServers(ofGroup id: String?) throws -> [FleetTable.Server]? {
        try view { [] }.map { FleetJudgement($0).table.servers }
    }

    package func allReportedServers() throws -> [FleetTable.Server] {
        try withRoles { try $0.holders(deadline: deadline) }.map(\.group).unique.flatMap { group in
            try select(group: group)
            return try selectedGroup() == nil ? [] : fleet(ofGroup: nil)?.servers ?? []
        }
    }

    package func servings(ofKey given: String) throws -> [FleetTable.Serving]? {
        let name = ContinuedKey.firstName(of: given)
        return try view { try objects(near: name) }?.servings(ofKey: name)
    }

    package func servings(of server: FleetTable.Server) throws -> [FleetTable.Serving] {
        try select(group: server.group ?? groupName)
        return try view(of: inventory)?.servings(ofApp: server.app_id, host: server.host) ?? []
    }

    package func lastBackup() throws -> LastBackup? {
        guard let store = backend.reportStore,
            case let snapshot?? = try ifReportsAreKept({ try store.lastSnapshot(deadline: deadline) })
        else { return nil }
        // A time in the future would vouch for keys that the snapshot lacks.
        let start = snapshot.start.map(Timestamp.init(seconds:)).flatMap { $0 <= .now ? $0 : nil }
        var backup = LastBackup(startedAt: start, hasFailed: snapshot.hasFailed)
        backup.isSnapshot = true
        return backup
    }

    package func causeOfMissingReports() throws -> String? {
        guard let store = backend.reportStore else { return nil }
        guard try ifReportsAreKept({ try store.reporters(deadline: deadline) }) == nil else { return nil }
        // A slot's own credential sees no mounts. It is the way of a group that kmsctl has not set up.
        guard isAdministrator, try perform({ try store.keepsReports(deadline: deadline) }) else { return nil }
        return "this token cannot read the web servers' reports; see the administrator's policy in openbao.md"
    }

    /// Returns nil unless the group has servers, and this login can read their reports.
    ///
    /// - Parameter objects: the keys to compare. Each costs a request.
    private func view(of objects: () throws -> [Sobject]) throws -> FleetView? {
        guard let store = backend.reportStore,
            let reporters = try ifReportsAreKept({ try store.reporters(deadline: deadline) }),
            case let servers = reporters.filter({ $0.holder.kind == .server }), !servers.isEmpty
        else { return nil }
        let clock = FleetClock(now: clusterTime)
        var inventory = FleetInventory()
        var ledger = ReportLedger()
        inventory.groups[""] = groupName
        let restored = try ifReportsAreKept { try store.lastSnapshot(deadline: deadline) }??.unfinishedSince
        for holder in try servers.map(\.holder) + (soleRenewer() == nil ? [] : [renewerHolder]) {
            let since = reporters.first { $0.holder == holder }?.since ?? clock.now
            inventory.apps.append(
                FleetInventory.App(
                    id: holder.reportID, name: holder.title, role: holder.role, groups: [""],
                    managedGroups: holder.kind == .renewer ? [""] : [], createdAt: since))
            try perform { try addReports(of: holder, store, to: &ledger, at: clock, restoredUntil: restored) }
        }
        ledger.removeGoneHosts(at: clock)
        inventory.keys = try keys(among: objects())
        return FleetView(inventory, reports: ledger.reports, visibleGroups: nil, clock: clock)
    }

    private func addReports(
        of holder: RoleHolder, _ store: any ReportStore, to ledger: inout ReportLedger, at clock: FleetClock,
        restoredUntil: Int64?
    ) throws {
        let hosts = try store.hosts(of: holder, deadline: deadline)
        do {
            guard hosts.count <= ReportLedger.maxHostsPerApp else {
                throw ReportRefusal.overLimit("more than \(ReportLedger.maxHostsPerApp) hosts report as this server")
            }
            for host in hosts {
                guard let stored = try read(holder, host, store, at: clock.now) else { continue }
                var report = stored.report
                if let restoredUntil, stored.time <= restoredUntil { report.predates_restore = true }
                try ledger.add(report, of: holder.reportID, at: FleetClock(now: stored.time))
            }
        } catch ReportRefusal.overLimit(let reason) {
            var failure = ServerReport(holder.role, host: holder.title, version: "")
            failure.addFailure(reason)
            ledger.removeReports(ofApp: holder.reportID)
            try? ledger.add(failure, of: holder.reportID, at: clock)
        }
    }

    private func read(_ holder: RoleHolder, _ host: String, _ store: any ReportStore, at now: Int64) throws
        -> StoredReport?
    {
        try store.report(of: holder, host: host, deadline: deadline).map {
            StoredReport(text: $0, of: holder.role, host: host, at: now, replacing: Output.isControl)
        }
    }

    private func keys(among objects: [Sobject]) throws -> [FleetInventory.Key] {
        guard !objects.isEmpty else { return [] }
        let contents = try GroupContents(self, objects: objects)
        var stored: [String: FleetInventory.StoredChain] = [:]
        for (key, _) in contents.damaged { stored[key] = .damaged }
        for site in contents.sites {
            let time = site.chain.notes.storedAt.map(Int64.init) ?? site.chain.validity.lowerBound
            stored[site.key] = .readable(FleetInventory.Chain(site.chain, storedAt: time))
        }
        return ServerGroup.keyNames(among: objects).unique.map {
            FleetInventory.Key(name: $0, groupID: "", stored: stored[$0] ?? .missing)
        }
    }

    /// Returns nil if the cluster lacks the mount, or the policy is from a release without reports.
    private func ifReportsAreKept<Value>(_ body: () throws -> Value) throws -> Value? {
        try perform {
            do {
                return try body()
            } catch let error as BackendError where error.kind == .forbidden || error.kind == .notFound {
                return nil
            }
        }
    }
}

extension RoleHolder {
    var title: String { kind == .server ? name : RenewerRecord.name(ofGroup: name) }
    fileprivate var role: ServerReport.Role { kind == .server ? .server : .renewer }
    fileprivate var reportID: String { "\(kind.rawValue)/\(name)" }
}
