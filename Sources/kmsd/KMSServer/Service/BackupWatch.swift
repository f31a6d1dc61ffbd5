// SPDX-License-Identifier: Apache-2.0
internal import Dispatch
internal import KMSMaintenance
package import KMSStore
internal import KMSSupport
internal import Logging

/// Has the server's backups written, and copies its revocations. Each has a thread of its own, because their disk may hang.
package final class BackupWatch: Sendable {
    /// Writes and checks a backup, without the key if there is none. Its second argument gets what the log should have.
    package typealias Writer = @Sendable (MasterKey?, @Sendable (String) -> Void) throws -> Void

    private let file: RevocationFile
    private let masterKey: MasterKey
    private let logger: Logger
    private let revocations: Worker = Worker("kmsd revocations", overdue: .seconds(15))
    private let backups: Worker = Worker("kmsd backups", overdue: .seconds(3_600))
    private let lastComplaints: Locked<[String: String]> = Locked([:])

    private static var interval: Duration { .seconds(10) }
    private static var backupFailure: String { "the backup has failed" }

    init(_ store: DataStore, logger: Logger) {
        file = store.revocationFile
        masterKey = store.masterKey.key
        self.logger = logger
    }

    /// Whether the backup folder does not respond.
    var isStalled: Bool { revocations.isOverdue || backups.isOverdue }
    /// Whether the last attempt to read or write that folder has failed. `BackupStatus` speaks for the backup itself,
    /// which a command may have repeated.
    var hasFailed: Bool { lastComplaints.withLock { $0.keys.contains { $0 != Self.backupFailure } } }

    /// A failure is no reason not to start: the upgrade itself loses nothing.
    static func backUpBeforeUpgrade(_ directory: DataDirectory, _ write: @escaping Writer, logger: Logger) async {
        guard BackupSchedule.isUpgrade(directory) else { return }
        let megabytes = (FileStamp(of: directory.databaseFile)?.size ?? 0) / 1_000_000
        let isDone = await Worker("kmsd upgrade", overdue: .zero).run(atMost: .seconds(min(10 + megabytes / 20, 60))) {
            do {
                try write(nil) { logger.warning("\($0)") }
                logger.notice(
                    "backed up the data before its upgrade", metadata: ["folder": "\(directory.backups.path)"])
            } catch {
                logger.warning("cannot back up the data before its upgrade", metadata: ["reason": "\(error)"])
            }
        }
        if !isDone { logger.warning("the upgrade does not wait any longer for \(directory.backups.path)") }
    }

    /// Returns when the revocations are beside the backups. Neither a failure nor a slow disk may keep one from taking effect.
    func copyRevocations() async {
        guard !revocations.isBusy(for: .seconds(2)) else { return }
        await revocations.run(atMost: .seconds(2)) { [self] in
            attempt("cannot copy the revocations to the backups") {
                // A cache can answer for a file, and less often for a listing.
                _ = try BackupFolder.files(in: Path.parent(of: file.path))
                try file.update()
            }
        }
    }

    func watchRevocations(of core: KMSCore) async {
        while (try? await Task.sleep(for: Self.interval)) != nil { await exchangeRevocations(with: core) }
    }

    /// Also repeats the revocations that only the file has, as after a start at which its disk did not respond.
    package func exchangeRevocations(with core: KMSCore) async {
        await copyRevocations()
        attempt("the backup folder does not respond") {
            if isStalled { throw StartError("repair the disk of \(core.directory.backups.path), or run umount -l") }
        }
        let entries = file.unapplied.withLock { $0 }
        guard !entries.isEmpty, let changes = try? await core.replay(entries) else { return }
        file.unapplied.withLock { $0 = [] }
        for change in changes { logger.notice("\(DataStore.replayNotice(change))") }
    }

    func run(in directory: DataDirectory, _ write: @escaping Writer) async {
        let state = Locked(State(schedule: BackupSchedule(of: directory, masterKey: masterKey)))
        while (try? await Task.sleep(for: Self.interval)) != nil {
            await backups.run { [self] in
                var current = state.withLock { $0 }
                attempt("cannot read the backups") {
                    try FileLimit.requireSpareDescriptors()
                    if try current.schedule.isDue() { current.isDue = true }
                }
                if current.isDue, current.next <= .now {
                    let start = ContinuousClock.now
                    current.isDue = !backUp(directory, write)
                    current.next = .now + BackupSchedule.pause(after: .now - start, hasFailed: current.isDue)
                }
                state.withLock { [current] in $0 = current }
            }
        }
    }

    private func backUp(_ directory: DataDirectory, _ write: Writer) -> Bool {
        let isDone = attempt(Self.backupFailure) { try write(masterKey) { [logger] in logger.error("\($0)") } }
        if isDone {
            logger.info("backed up", metadata: ["folder": "\(directory.backups.path)"])
        } else {
            // A killed process has recorded nothing.
            try? BackupStatus.update(in: directory) { $0.hasFailed = true }
        }
        return isDone
    }

    private struct State {
        var schedule: BackupSchedule
        /// It stays true until a backup has succeeded.
        var isDue: Bool = false
        var next: ContinuousClock.Instant = .now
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
}

/// A thread whose work may never end.
private final class Worker: Sendable {
    private let queue: DispatchQueue
    private let overdue: Duration
    private let start: Locked<ContinuousClock.Instant?> = Locked(nil)

    init(_ label: String, overdue: Duration) {
        queue = DispatchQueue(label: label)
        self.overdue = overdue
    }

    var isOverdue: Bool { isBusy(for: overdue) }

    func isBusy(for duration: Duration) -> Bool { start.withLock { $0 }.map { .now - $0 > duration } ?? false }

    /// The work goes on after the limit, or after a cancellation.
    ///
    /// - Returns: whether it has ended.
    @discardableResult
    func run(atMost limit: DispatchTimeInterval = .never, _ work: @escaping @Sendable () -> Void) async -> Bool {
        let (ended, end) = AsyncStream<Void>.makeStream()
        queue.async { [start] in
            start.withLock { $0 = .now }
            work()
            start.withLock { $0 = nil }
            end.yield()
        }
        if limit != .never { DispatchQueue.global().asyncAfter(deadline: .now() + limit) { end.finish() } }
        for await _ in ended { return true }
        return false
    }
}
