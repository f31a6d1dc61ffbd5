// SPDX-License-Identifier: Apache-2.0
internal import FoundationEssentials
internal import GRDB
internal import KMSFleet
internal import KMSStore

/// What the database has of the ledger. Each report and each shared entry is one record, which is written once.
///
/// An unchanged report only changes its time. All times are in one more record.
struct SavedReports: Sendable {
    private struct Report: Codable {
        let app: String
        let header: ServerReport
        let sites: [Int]
        let lastReport: Int64
    }

    private struct Times: Codable {
        let savedAt: Int64
        let outages: [FleetClock.Outage]
        /// By the report's ID.
        let lastReports: [Int: Int64]
    }

    /// Has one of its fields.
    private struct Record: Codable {
        var site: ServerReport.Site?
        var report: Report?
        var times: Times?
    }

    private static var timesID: Int { 0 }
    private static var maxOutages: Int { 16 }

    /// kmsd's latest downtimes, including the one before this start.
    private(set) var outages: [FleetClock.Outage] = []
    private var ids: Set<Int> = []
    /// The ledger's revision; nil until the first save has removed unreadable records.
    private var revision: Int?
    private var timesSavedAt: Int64 = 0
    private var silentCount: Int = 0

    /// Leaves out what cannot be read, because each server soon reports again.
    static func load(at now: Int64, in db: Database) throws -> (SavedReports, ReportLedger) {
        var saved = SavedReports()
        var sites: [Int: SharedSite] = [:]
        var reports: [Int: Report] = [:]
        var times: Times?
        let decoder = JSONDecoder()
        try FleetStore.forEachRecord(in: db) { id, data in
            saved.ids.insert(id)
            guard let record = try? decoder.decode(Record.self, from: data) else { return }
            sites[id] = record.site.map { SharedSite(id: id, site: $0) }
            reports[id] = record.report
            times = record.times ?? times
        }
        let received: [ReceivedReport] = reports.compactMap { id, report in
            let shared: [SharedSite] = report.sites.compactMap { sites[$0] }
            guard shared.count == report.sites.count else { return nil }
            return ReceivedReport(
                id: id, appID: report.app, header: report.header, sites: shared,
                lastReport: times?.lastReports[id] ?? report.lastReport)
        }
        if let lastReport = received.map(\.lastReport).max() {
            let downtime = FleetClock.Outage(start: max(lastReport, times?.savedAt ?? 0), end: now)
            // The longest ones stay, so that many short restarts do not push out a long outage.
            let all = ((times?.outages ?? []) + [downtime]).filter { $0.end > now - 7 * 86_400 }
            saved.outages = Array(all.sorted { $0.end - $0.start > $1.end - $1.start }.prefix(maxOutages))
        }
        return (saved, ReportLedger(restoring: received, lastID: saved.ids.max() ?? timesID))
    }

    func needsSaving(_ ledger: ReportLedger, at clock: FleetClock, isFinal: Bool) -> Bool {
        let reports: [ReceivedReport] = ledger.reports
        guard !reports.isEmpty else { return !ids.isEmpty }
        return isFinal || ledger.revision != revision || areTimesDue(reports, at: clock)
    }

    /// Writes the difference, and returns the state after the commit.
    func saving(_ ledger: ReportLedger, at clock: FleetClock, isFinal: Bool, in db: Database) throws -> SavedReports {
        var saved = self
        saved.ids = []
        saved.revision = ledger.revision
        let encoder = JSONEncoder()
        func keep(_ id: Int, isChanged: Bool = false, _ record: () -> Record) throws {
            saved.ids.insert(id)
            guard isChanged || !ids.contains(id) else { return }
            try FleetStore.setRecord(id, to: try encoder.encode(record()), in: db)
        }
        for shared in ledger.sites { try keep(shared.id) { Record(site: shared.site) } }
        let reports: [ReceivedReport] = ledger.reports
        for report in reports {
            try keep(report.id) {
                Record(
                    report: Report(
                        app: report.appID, header: report.header, sites: report.sites.map(\.id),
                        lastReport: report.lastReport)
                )
            }
        }
        if !reports.isEmpty {
            let isDue: Bool = isFinal || areTimesDue(reports, at: clock)
            try keep(Self.timesID, isChanged: isDue) {
                let lastReports = Dictionary(reports.map { ($0.id, $0.lastReport) }, uniquingKeysWith: max)
                return Record(times: Times(savedAt: clock.now, outages: outages, lastReports: lastReports))
            }
            if isDue { saved.timesSavedAt = clock.now }
            saved.silentCount = reports.count { clock.isSilent(since: $0.lastReport) }
        }
        for id in ids.subtracting(saved.ids) { try FleetStore.removeRecord(id, in: db) }
        return saved
    }

    /// After a crash, the same servers must be silent as before.
    private func areTimesDue(_ reports: [ReceivedReport], at clock: FleetClock) -> Bool {
        abs(clock.now - timesSavedAt) >= FleetClock.reportInterval
            || reports.count { clock.isSilent(since: $0.lastReport) } != silentCount
    }
}
