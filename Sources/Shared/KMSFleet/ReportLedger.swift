// SPDX-License-Identifier: Apache-2.0

/// The latest reports of all hosts, in bounded memory. Servers mostly report the same, so equal entries are kept once.
package struct ReportLedger: Sendable {
    package static var maxHostsPerApp: Int { 500 }
    package static var maxBytesPerApp: Int { 33_554_432 }
    package static var maxBytes: Int { 268_435_456 }

    private struct Sender: Hashable {
        let role: ServerReport.Role
        let host: String
    }

    private struct Usage {
        let shared: SharedSite
        /// The app that sent the entry first. It is charged for as long as any report has the entry.
        let payer: String
        var count: Int = 0
    }

    private var reportsByApp: [String: [Sender: ReceivedReport]] = [:]
    private var sharedSites: [ServerReport.Site: SharedSite] = [:]
    private var usages: [Int: Usage] = [:]
    private var bytesByApp: [String: Int] = [:]
    /// An estimate of the memory in use.
    package private(set) var bytes: Int = 0
    /// Reports and entries take their IDs from one sequence.
    private var lastID: Int
    /// Changes with everything but the times of the last reports.
    package private(set) var revision: Int = 0

    /// - Parameter lastID: the highest ID that an earlier ledger has used.
    package init(restoring reports: [ReceivedReport] = [], lastID: Int = 0) {
        self.lastID = lastID
        for report in reports { put(report) }
    }

    package var reports: [ReceivedReport] { reportsByApp.values.flatMap(\.values) }
    package var sites: [SharedSite] { usages.values.map(\.shared) }

    /// Replaces the host's last report. After a refusal, that one stays.
    package mutating func add(_ report: ServerReport, of app: String, at clock: FleetClock) throws(ReportRefusal) {
        let sender = Sender(role: report.role, host: report.host)
        let old: ReceivedReport? = reportsByApp[app]?[sender]
        var header = report
        header.sites = []
        if let old, old.header == header, old.sites.elementsEqual(report.sites, by: { $0.site == $1 }) {
            reportsByApp[app]?[sender]?.lastReport = clock.now
            return
        }
        if old == nil { try makeRoomForHost(of: app, at: clock) }
        let sites: [SharedSite] = report.sites.map { share($0) }
        let new = ReceivedReport(
            id: nextID(), appID: app, header: header, sites: sites, lastReport: clock.now)
        let bytesBefore: Int = bytes
        put(new)
        guard bytes > bytesBefore, let refusal = exceededLimit(of: app) else { return }
        if let old { put(old) } else { remove(new) }
        throw refusal
    }

    package mutating func removeReports(ofApp app: String) {
        for report in (reportsByApp[app] ?? [:]).values { remove(report) }
    }

    /// Removes the silent hosts of each app that has a live one, as after a rollout of pods or a scale-down.
    package mutating func removeGoneHosts(at clock: FleetClock) {
        for hosts in reportsByApp.values where hosts.count > 1 {
            let liveRoles = Set(hosts.values.filter { !clock.isSilent(since: $0.lastReport) }.map(\.header.role))
            for host in hosts.values
            where clock.isSilent(since: host.lastReport) && liveRoles.contains(host.header.role) {
                remove(host)
            }
        }
    }

    private mutating func makeRoomForHost(of app: String, at clock: FleetClock) throws(ReportRefusal) {
        guard reportsByApp[app]?.count ?? 0 >= Self.maxHostsPerApp else { return }
        guard let oldest = reportsByApp[app]?.values.min(by: { $0.lastReport < $1.lastReport }),
            clock.uptime(since: oldest.lastReport) > 2 * FleetClock.reportInterval
        else {
            throw .overLimit(
                "\(Self.maxHostsPerApp) hosts already report as this app; give further hosts an app of their own")
        }
        remove(oldest)
    }

    private func exceededLimit(of app: String) -> ReportRefusal? {
        if bytesByApp[app, default: 0] > Self.maxBytesPerApp {
            return .overLimit(
                "The reports of this app's hosts exceed \(Self.maxBytesPerApp >> 20) MiB; give the hosts apps of their own"
            )
        }
        guard bytes > Self.maxBytes else { return nil }
        return .overLimit("All reports together exceed \(Self.maxBytes >> 20) MiB; delete the apps of unused servers")
    }

    // MARK: Accounting

    private mutating func nextID() -> Int {
        lastID += 1
        return lastID
    }

    private mutating func share(_ site: ServerReport.Site) -> SharedSite {
        if let known = sharedSites[site] { return known }
        let new = SharedSite(id: nextID(), site: site)
        sharedSites[site] = new
        return new
    }

    private mutating func put(_ report: ReceivedReport) {
        for shared in report.sites {
            if usages[shared.id] == nil {
                usages[shared.id] = Usage(shared: shared, payer: report.appID)
                sharedSites[shared.site] = shared
                charge(shared.site.estimatedBytes, to: report.appID)
            }
            usages[shared.id]?.count += 1
        }
        charge(report.estimatedBytes, to: report.appID)
        let sender = Sender(role: report.header.role, host: report.header.host)
        if let old = reportsByApp[report.appID, default: [:]].updateValue(report, forKey: sender) { release(old) }
        revision += 1
    }

    private mutating func remove(_ report: ReceivedReport) {
        let sender = Sender(role: report.header.role, host: report.header.host)
        guard let old = reportsByApp[report.appID]?.removeValue(forKey: sender) else { return }
        if reportsByApp[report.appID]?.isEmpty == true { reportsByApp[report.appID] = nil }
        release(old)
        revision += 1
    }

    private mutating func release(_ report: ReceivedReport) {
        charge(-report.estimatedBytes, to: report.appID)
        for shared in report.sites {
            usages[shared.id]?.count -= 1
            guard let usage = usages[shared.id], usage.count == 0 else { continue }
            usages[shared.id] = nil
            sharedSites[shared.site] = nil
            charge(-shared.site.estimatedBytes, to: usage.payer)
        }
    }

    private mutating func charge(_ amount: Int, to app: String) {
        let total: Int = bytesByApp[app, default: 0] + amount
        bytesByApp[app] = total == 0 ? nil : total
        bytes += amount
    }
}

extension ServerReport.Site {
    /// Its texts, its instance, and its places in the ledger's tables.
    fileprivate var estimatedBytes: Int {
        let texts: [String?] = [key, name, serial, publicKey, state, cause, service, keyType, keyFamilies]
        let names = (unusedNames ?? []).reduce(0) { $0 + 64 + $1.utf8.count }
        return texts.reduce(768 + names) { $0 + ($1?.utf8.count ?? 0) }
    }
}

extension ReceivedReport {
    /// Without the shared entries.
    fileprivate var estimatedBytes: Int {
        let findings = (header.findings ?? []) + (header.doubts ?? [])
        var names = (header.challenges?.newNames ?? []) + (header.unmanaged_keys ?? [])
        names += findings.flatMap { $0.parts ?? [] }
        let entries = (header.second_kms?.count ?? 0) + findings.count
        return names.reduce(2_048 + 640 * entries + 8 * sites.count) { $0 + 64 + $1.utf8.count }
    }
}
