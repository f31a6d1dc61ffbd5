// SPDX-License-Identifier: Apache-2.0
internal import FortanixAPI
internal import GRDB
package import KMSModel
internal import KMSStore
package import Logging

/// Carries out scheduled deletions, but only if this server saw their last day pass.
///
/// After a start or a gap in the clock, the data may be old: a copy or snapshot lacks later cancellations. So deletions that
/// are near get a grace period. Only the wall clock is used, because a resumed machine's monotonic clock may jump with it.
///
/// A long gap is no part of any waiting period, because a step of the clock looks the same as downtime.
package actor DeletionWatch {
    private enum Interruption: String {
        case start = "kmsd was started"
        case clock = "the clock jumped or kmsd was paused"
    }

    private typealias Postponement = (entry: DeletionSchedule.Entry, end: Timestamp)

    /// The seconds that remain to cancel a deletion after an interruption.
    private static var minimumNotice: Int64 { 86_400 }
    /// Longer than the notice, so that a series of crashes does not postpone a deletion each time.
    private static var gracePeriod: Int64 { minimumNotice + 3_600 }
    /// More seconds than this between two checks are an interruption.
    private static var maxCheckGap: Int64 { 10 }
    /// A grace period survives an interruption of this many seconds. Otherwise, daily restarts would prevent all deletions.
    /// A longer one also extends each waiting period.
    private static var maxGraceGap: Int64 { 600 }
    /// The seconds after which the counted time is stored again. A crash lengthens the next gap by this much.
    private static var storeInterval: Int64 { 60 }
    private static var batchSize: Int { 100 }

    private let core: KMSCore
    private let logger: Logger
    private let clock: @Sendable () -> Timestamp
    private var lastCheck: Int64
    private var lastStored: Int64 = 0
    /// The seconds of the long gaps that the waiting periods have yet to get back.
    private var skipped: Int64 = 0
    /// Nothing is deleted until this interruption has been handled.
    private var interruption: Interruption? = .start
    /// The ends of the running grace periods in Unix time, by object ID.
    private var postponed: [String: Int64] = [:]
    private var lastFailure: String?

    package init(core: KMSCore, logger: Logger, clock: @escaping @Sendable () -> Timestamp = { .now }) {
        self.core = core
        self.logger = logger
        self.clock = clock
        lastCheck = clock().seconds
    }

    /// Runs before the first request, so that clients see the new dates and their own deletions are not postponed.
    package func start() async {
        let shutdown = try? await core.pool.read { [core] db in CleanShutdown.take(from: core.directory, in: db) }
        if let counted = try? await core.pool.read(DeletionSchedule.countedTime) { lastCheck = counted }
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

    package func check() async {
        do {
            var now: Timestamp
            repeat {
                now = readClock()
                if let interruption { try await grantGrace(after: interruption, at: now) }
                await storeTime(now.seconds)
                (interruption, skipped) = (nil, 0)
            } while try await deleteBatch(dueAt: now)
            lastFailure = nil
        } catch {
            guard !Task.isCancelled, lastFailure != "\(error)" else { return }
            lastFailure = "\(error)"
            logger.warning("cannot carry out scheduled deletions; retrying", metadata: ["reason": "\(error)"])
        }
    }

    private func readClock() -> Timestamp {
        let now: Timestamp = clock()
        func exceeds(_ gap: Int64) -> Bool { lastCheck < now.seconds - gap || lastCheck > now.seconds + gap }
        if exceeds(Self.maxCheckGap) { interruption = interruption ?? .clock }
        if exceeds(Self.maxGraceGap) { postponed = [:] }
        if lastCheck < now.seconds - Self.maxGraceGap {
            // No waiting period is longer than the limit, and the stored time can be damaged.
            let limit: Int64 = ScheduledDeletion.delays.upperBound
            skipped = min(skipped + now.seconds - max(lastCheck, now.seconds - limit), limit)
        }
        lastCheck = now.seconds
        return now
    }

    /// If this fails, as on a full disk, the next start sees a longer gap.
    private func storeTime(_ time: Int64) async {
        if interruption == nil {
            guard time >= lastStored + Self.storeInterval,
                (try? await core.pool.read(DeletionSchedule.isEmpty)) == false
            else { return }
        }
        lastStored = time
        try? await core.pool.write { db in try DeletionSchedule.setCountedTime(time, in: db) }
    }

    private func grantGrace(after interruption: Interruption, at now: Timestamp) async throws {
        let pending = try await core.pool.read { db in try DeletionSchedule.all(in: db) }
        var changes: [Postponement] = []
        var unchanged: [DeletionSchedule.Entry] = []
        for entry in pending {
            let old: Int64 = entry.date.seconds
            // The limit is for a deletion that began after the gap.
            let date: Int64 = max(old, min(old + skipped, now.seconds + entry.fullPeriod))
            if date <= now.seconds + Self.minimumNotice, postponed[entry.kid] != date {
                changes.append((entry, Timestamp(seconds: now.seconds + Self.gracePeriod)))
            } else if date > old {
                changes.append((entry, Timestamp(seconds: date)))
            } else {
                unchanged.append(entry)
            }
        }
        for first in stride(from: 0, to: changes.count, by: Self.batchSize) {
            try await postpone(changes[first...].prefix(Self.batchSize), because: interruption.rawValue, at: now)
        }
        for entry in unchanged.prefix(Self.batchSize) {
            logger.warning("a deletion is scheduled; kmsctl key restore cancels it", metadata: entry.metadata)
        }
        if unchanged.count > Self.batchSize {
            logger.warning(
                "\(unchanged.count - Self.batchSize) more deletions are scheduled; see kmsctl key list --deleted")
        }
    }

    private func postpone(_ batch: ArraySlice<Postponement>, because reason: String, at now: Timestamp) async throws {
        let changed: [DeletionSchedule.Entry] = try await core.changeAll { db in
            let entries = try batch.compactMap { try DeletionSchedule.postpone($0.entry, to: $0.end, in: db) }
            return (entries, entries.map { $0.postponementEvent(because: reason) })
        }
        for entry in changed {
            core.keys.forget(entry.kid)
            if entry.date.seconds <= now.seconds + Self.gracePeriod { postponed[entry.kid] = entry.date.seconds }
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
