// SPDX-License-Identifier: Apache-2.0
internal import GRDB
internal import KMSFleet
internal import KMSStore
internal import KMSSupport

/// Saves the reports, and keeps up to date what follows from them: the metrics, and the expiry of outdated chains.
struct FleetWatch: Sendable {
    private struct Findings: Sendable {
        var summary: FleetSummary = FleetSummary()
        var newEnds: [(chain: FleetStore.ChainRow, end: Int64?)] = []
        var deletedApps: Set<String> = []
    }

    private static var interval: Duration { .seconds(1) }
    /// Without any change, servers still become silent and certificates overdue.
    private static var maxAgeSeconds: Int64 { 60 }
    /// A judgement is followed by a pause of this multiple of its duration, up to `maxPause`.
    private static var pauseFactor: Int { 100 }
    private static var maxPause: Duration { .seconds(30) }

    let core: KMSCore
    private var fleet: Fleet { core.fleet }

    /// What fails, as on a full disk, is retried.
    func run() async {
        var judged: (changes: UInt64, time: Int64)?
        var pausedUntil: ContinuousClock.Instant = .now
        repeat {
            let (changes, now) = (fleet.changes.value, fleet.clock.now)
            let isCurrent: Bool =
                judged.map { $0.changes == changes && abs(now - $0.time) < Self.maxAgeSeconds } ?? false
            if !isCurrent, case let start = ContinuousClock.now, start >= pausedUntil {
                judged = (try? await refresh()).map { _ in (changes, now) }
                pausedUntil = .now + min((.now - start) * Self.pauseFactor, Self.maxPause)
            }
            try? await save(isFinal: false)
        } while (try? await Task.sleep(for: Self.interval)) != nil
    }

    /// Records when kmsd stopped, and the times of the last reports.
    func stop() async { try? await save(isFinal: true) }

    /// Returns nil until the saved reports are judged, so that no scrape waits while all chains are parsed.
    func summary() async throws -> FleetSummary? {
        if let known = fleet.summary.withLock({ $0 }) { return known }
        guard fleet.currentLedger(at: fleet.clock).reports.isEmpty else { return nil }
        let found: FleetSummary = try await findings().summary
        fleet.summary.withLock { $0 = $0 ?? found }
        return found
    }

    private func refresh() async throws {
        let found: Findings = try await findings()
        fleet.removeReports(ofApps: found.deletedApps)
        fleet.summary.withLock { $0 = found.summary }
        guard !found.newEnds.isEmpty else { return }
        try core.storage.checkRoom()
        try await core.pool.write { db in
            for (chain, end) in found.newEnds { try FleetStore.setEnd(of: chain, to: end, in: db) }
        }
    }

    private func findings() async throws -> Findings {
        // The reports are taken before the database is read, so an app that it lacks was deleted.
        let clock: FleetClock = fleet.clock
        let (reports, bytes) = { ($0.reports, $0.bytes) }(fleet.currentLedger(at: clock))
        return try await fleet.database.read { [fleet] db in
            var found = Findings(deletedApps: Set(reports.map(\.appID)))
            found.summary.reportBytes = bytes
            guard try !reports.isEmpty || FleetStore.isInUse(db) else { return found }
            for account in try AccountStore.ids(in: db) {
                let contents = try fleet.reader.contents(of: account, reports: reports, in: db)
                let judgement = FleetJudgement(
                    FleetView(contents.inventory, reports: reports, visibleGroups: nil, clock: clock))
                found.summary.gauges.add(judgement.table, at: clock.now)
                found.deletedApps.subtract(contents.inventory.apps.map(\.id))
                for key in contents.inventory.keys {
                    guard case .readable(let chain) = key.stored, let row = contents.chains[key.name] else { continue }
                    let current = judgement.currentValidity[key.name]
                    if current != chain.validity { found.summary.servedStarts[row.kid] = current?.lowerBound }
                    let end = [current?.upperBound, row.deactivation].compactMap(\.self).min()
                    if end != row.ends { found.newEnds.append((row, end)) }
                }
            }
            return found
        }
    }

    private func save(isFinal: Bool) async throws {
        let clock: FleetClock = fleet.clock
        let ledger: ReportLedger = fleet.currentLedger(at: clock)
        let before: SavedReports = fleet.saved.withLock { $0 }
        guard before.needsSaving(ledger, at: clock, isFinal: isFinal) else { return }
        try core.storage.checkRoom()
        let after = try await core.pool.write { db in try before.saving(ledger, at: clock, isFinal: isFinal, in: db) }
        fleet.saved.withLock { $0 = after }
    }
}
