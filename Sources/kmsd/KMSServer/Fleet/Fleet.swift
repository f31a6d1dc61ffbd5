// SPDX-License-Identifier: Apache-2.0
internal import GRDB
internal import KMSFleet
internal import KMSModel
internal import KMSStore
internal import KMSSupport

/// The reports of web servers and renewers. They are kept in memory, and `FleetWatch` saves them.
final class Fleet: Sendable {
    /// A connection with its own thread. Tables are built there one at a time, so they hold up no other request.
    let database: DatabaseQueue
    let reader: FleetReader = FleetReader()
    let saved: Locked<SavedReports>
    /// What `FleetWatch` has found last; nil before its first run.
    let summary = Locked<FleetSummary?>(nil)
    /// Counts reports and changes to the database, each of which can change the table.
    let changes = Counter()
    private let ledger: Locked<ReportLedger>
    private let outages: [FleetClock.Outage]

    init(databaseAt path: String, rows: RowMACs) throws {
        database = try KMSDatabase.openForReading(path, rows: rows)
        let (saved, ledger) = try database.read { db in try SavedReports.load(at: Timestamp.now.seconds, in: db) }
        self.saved = Locked(saved)
        self.ledger = Locked(ledger)
        outages = saved.outages
    }

    var clock: FleetClock { FleetClock(now: Timestamp.now.seconds, outages: outages) }

    func add(_ report: ServerReport, of app: String) throws {
        try ledger.withLock { try $0.add(report, of: app, at: clock) }
        changes.add()
    }

    func removeReports(ofApps apps: Set<String>) {
        ledger.withLock { ledger in
            for app in apps { ledger.removeReports(ofApp: app) }
        }
        changes.add(UInt64(apps.count))
    }

    /// The ledger without the hosts that have gone.
    func currentLedger(at clock: FleetClock) -> ReportLedger {
        ledger.withLock { ledger in
            ledger.removeGoneHosts(at: clock)
            return ledger
        }
    }

    /// - Parameter groups: those that the reader sees; nil for all.
    func read<Value: Sendable>(
        account: String, groups: Set<String>?, _ body: @escaping @Sendable (FleetView) throws -> Value
    ) async throws -> Value {
        try await database.read { [self] db in
            let clock = clock
            let reports: [ReceivedReport] = currentLedger(at: clock).reports
            let inventory = try reader.contents(of: account, reports: reports, in: db).inventory
            return try body(FleetView(inventory, reports: reports, visibleGroups: groups, clock: clock))
        }
    }
}
