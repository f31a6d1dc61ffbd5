// SPDX-License-Identifier: Apache-2.0
internal import Dispatch
internal import GRDB
internal import KMSMaintenance
internal import KMSStore
internal import KMSSupport
internal import Logging

/// Writes the server's backups, and the copy of its revocations. Each has a thread of its own, because their disk may hang.
final class BackupWatch: Sendable {
    private let file: RevocationFile
    private let pool: DatabasePool
    private let logger: Logger
    private let revocationQueue: DispatchQueue = DispatchQueue(label: "kmsd revocations")
    private let backupQueue: DispatchQueue = DispatchQueue(label: "kmsd backups")
    private let lastComplaints: Locked<[String: String]> = Locked([:])

    init(_ store: DataStore, logger: Logger) { (file, pool, self.logger) = (store.revocationFile, store.pool, logger) }

    /// A failure is no reason not to start: the upgrade itself loses nothing.
    static func backUpBeforeUpgrade(_ directory: DataDirectory, logger: Logger) {
        do {
            guard let file = try BackupSchedule(of: directory).runBeforeUpgrade() else { return }
            logger.notice("backed up the data before its upgrade", metadata: ["file": "\(file)"])
        } catch {
            logger.warning("cannot back up the data before its upgrade", metadata: ["reason": "\(error)"])
        }
    }

    /// Returns when the revocations are beside the backups. Neither a failure nor a slow disk may keep one from taking effect.
    func copyRevocations() async {
        await wait(atMost: .seconds(2), on: revocationQueue) { [self] in
            attempt("cannot copy the revocations to the backups") { try file.update(from: pool) }
        }
    }

    func run(in directory: DataDirectory) async {
        let state = Locked((schedule: BackupSchedule(of: directory), pause: BackupSchedule.pause(after: .zero)))
        while (try? await Task.sleep(for: state.withLock { $0.pause })) != nil {
            await copyRevocations()
            await wait(on: backupQueue) { [self] in
                var schedule = state.withLock { $0.schedule }
                var written: String?
                let start = ContinuousClock.now
                let isDone = attempt("the backup has failed") {
                    try FileLimit.requireSpareDescriptors()
                    written = try schedule.run {
                        logger.warning("deleted a backup to free up space", metadata: ["file": "\($0)"])
                    }
                }
                if let written { logger.info("backed up", metadata: ["file": "\(written)"]) }
                let pause = BackupSchedule.pause(after: .now - start, hasFailed: !isDone)
                state.withLock { $0 = (schedule, pause) }
            }
        }
    }

    /// Logs each cause of a failure once.
    @discardableResult
    private func attempt(_ failure: String, _ body: () throws -> Void) -> Bool {
        var reason: String?
        do { try body() } catch { reason = (error as? KMSError)?.message ?? "\(error)" }
        let before = lastComplaints.withLock { complaints in
            defer { complaints[failure] = reason }
            return complaints[failure]
        }
        if let reason, reason != before { logger.error("\(failure)", metadata: ["reason": "\(reason)"]) }
        return reason == nil
    }

    /// The work goes on after the limit, or after a cancellation.
    private func wait(
        atMost limit: DispatchTimeInterval = .never, on queue: DispatchQueue, _ work: @escaping @Sendable () -> Void
    ) async {
        let (ended, end) = AsyncStream<Never>.makeStream()
        queue.async {
            work()
            end.finish()
        }
        if limit != .never { DispatchQueue.global().asyncAfter(deadline: .now() + limit) { end.finish() } }
        for await _ in ended {}
    }
}
