// SPDX-License-Identifier: Apache-2.0
internal import GRDB
internal import KMSModel
internal import KMSStore
package import Logging

/// Carries out scheduled deletions, but only if this server saw their last day pass.
///
/// After a start or a gap in the clock, the data may be old: a copy or snapshot lacks later cancellations. So deletions that
/// are near get a grace period. Only the wall clock is used, because a resumed machine's monotonic clock may jump with it.
package actor DeletionWatch {
    private enum Interruption: String {
        case start = "kmsd was started"
        case clock = "the clock jumped or kmsd was paused"
    }

    /// The seconds that remain to cancel a deletion after an interruption.
    private static var minimumNotice: Int64 { 86_400 }
    /// Longer than the notice, so that a series of crashes does not postpone a deletion each time.
    private static var gracePeriod: Int64 { minimumNotice + 3_600 }
    /// More seconds than this between two checks are an interruption.
    private static var maxCheckGap: Int64 { 10 }
    /// A grace period survives an interruption of this many seconds. Otherwise, daily restarts would prevent all deletions.
    private static var maxGraceGap: Int64 { 600 }
    private static var batchSize: Int { 100 }

    private let core: KMSCore
    private let logger: Logger
    private var lastCheck = Timestamp.now.seconds
    /// Nothing is deleted until this interruption has been handled.
    private var interruption: Interruption? = .start
    /// The ends of the running grace periods in Unix time, by object ID.
    private var postponed: [String: Int64] = [:]
    private var lastFailure: String?

    package init(core: KMSCore, logger: Logger) {
        self.core = core
        self.logger = logger
    }

    /// Runs before the first request, so that clients see the new dates and their own deletions are not postponed.
    package func start() async {
        let shutdown = try? await core.pool.read { [core] db in CleanShutdown.take(from: core.directory, in: db) }
        if let shutdown { (lastCheck, postponed) = (shutdown.time, shutdown.postponed) }
        await check()
    }

    func run() async {
        while (try? await Task.sleep(for: .seconds(1))) != nil { await check() }
    }

    func stop() async {
        guard !postponed.isEmpty else { return }
        let shutdown = CleanShutdown(of: core.directory, time: lastCheck, postponed: postponed)
        // Without the record, the next start grants new grace periods.
        try? await core.pool.write { db in try shutdown.store(in: db) }
    }

    private func check() async {
        do {
            var now: Timestamp
            repeat {
                now = readClock()
                if let interruption { try await grantGrace(after: interruption, at: now) }
                interruption = nil
            } while try await deleteBatch(dueAt: now)
            lastFailure = nil
        } catch {
            guard !Task.isCancelled, lastFailure != "\(error)" else { return }
            lastFailure = "\(error)"
            logger.warning("cannot carry out scheduled deletions; retrying", metadata: ["reason": "\(error)"])
        }
    }

    private func readClock() -> Timestamp {
        let now = Timestamp.now
        func exceeds(_ gap: Int64) -> Bool { lastCheck < now.seconds - gap || lastCheck > now.seconds + gap }
        if exceeds(Self.maxCheckGap) { interruption = interruption ?? .clock }
        if exceeds(Self.maxGraceGap) { postponed = [:] }
        lastCheck = now.seconds
        return now
    }

    private func grantGrace(after interruption: Interruption, at now: Timestamp) async throws {
        let pending = try await core.pool.read { db in try DeletionSchedule.all(in: db) }
        var near: [DeletionSchedule.Entry] = []
        var unchanged: [DeletionSchedule.Entry] = []
        for entry in pending {
            let date = entry.date.seconds
            let needsGrace = date <= now.seconds + Self.minimumNotice && postponed[entry.kid] != date
            if needsGrace { near.append(entry) } else { unchanged.append(entry) }
        }
        let end = Timestamp(seconds: now.seconds + Self.gracePeriod)
        for first in stride(from: 0, to: near.count, by: Self.batchSize) {
            try await postpone(near[first...].prefix(Self.batchSize), to: end, because: interruption.rawValue)
        }
        for entry in unchanged.prefix(Self.batchSize) {
            logger.warning("a deletion is scheduled; kmsctl key restore cancels it", metadata: entry.metadata)
        }
        if unchanged.count > Self.batchSize {
            logger.warning(
                "\(unchanged.count - Self.batchSize) more deletions are scheduled; see kmsctl key list --deleted")
        }
    }

    private func postpone(
        _ batch: ArraySlice<DeletionSchedule.Entry>, to end: Timestamp, because reason: String
    ) async throws {
        let changed: [DeletionSchedule.Entry] = try await core.changeAll { db in
            let entries = try batch.compactMap { try DeletionSchedule.postpone($0, to: end, in: db) }
            return (entries, entries.map { $0.postponementEvent(because: reason) })
        }
        for entry in changed {
            core.keys.forget(entry.kid)
            postponed[entry.kid] = end.seconds
            logger.warning(
                "postponed a deletion, because \(reason); kmsctl key restore cancels it", metadata: entry.metadata)
        }
    }

    /// - Returns: whether more deletions may be due.
    private func deleteBatch(dueAt now: Timestamp) async throws -> Bool {
        let next = try await core.pool.read { db in try DeletionSchedule.due(at: now, limit: 1, in: db) }
        guard !next.isEmpty else { return false }
        let (deleted, stale): ([DeletionSchedule.Entry], [String]) = try await core.changeAll { db in
            let entries = try DeletionSchedule.due(at: now, limit: Self.batchSize, in: db)
            let changed = try entries.flatMap { try KeyStore.erase($0.kid, in: db) }
            return ((entries, changed), entries.map(\.deletionEvent))
        }
        for kid in stale { core.keys.forget(kid) }
        for entry in deleted {
            postponed[entry.kid] = nil
            logger.notice("deleted an object after its waiting period", metadata: entry.metadata)
        }
        return true
    }
}

extension DeletionSchedule.Entry {
    fileprivate var metadata: Logger.Metadata { ["name": "\(name)", "kid": "\(kid)", "date": "\(date.rfc3339)"] }
}
