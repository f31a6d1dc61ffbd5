internal import GRDB
internal import KMSModel
internal import KMSStore
internal import KMSSupport
internal import Logging
internal import NIOPosix

/// What a server does for its files beside the requests: it watches the disk, makes the main file of the database whole when
/// nothing happens, carries out scheduled deletions, and moves old audit records to archives.
struct Housekeeping: Sendable {
    private static var interval: Duration { .seconds(1) }
    /// Between looks at the archives that are there.
    private static var archiveInterval: Duration { .seconds(3_600) }

    private static var tallyInterval: Duration { .seconds(86_400) }

    let core: KMSCore
    private let retention: Locked<AuditRetention>
    let logger: Logger

    init(core: KMSCore, retention: AuditRetention, logger: Logger) {
        self.core = core
        self.retention = Locked(retention)
        self.logger = logger
    }

    /// Takes the limits of settings that were read again.
    func reload(_ new: AuditRetention) async {
        let old = retention.withLock { retention in
            defer { retention = new }
            return retention
        }
        guard new != old else { return }
        func shown(_ limit: Int?) -> Logger.MetadataValue { .string(AuditRetention.text(limit)) }
        logger.notice(
            "the audit log has new limits",
            metadata: [
                "keep_days": shown(new.keepDays), "database_megabytes": shown(new.databaseMegabytes),
                "archive_days": shown(new.archiveDays), "archive_megabytes": shown(new.archiveMegabytes),
            ])
        await recordLimits()
    }

    /// Audits changed limits immediately. If that fails, as on a full disk, `archive` retries before it applies them.
    func recordLimits() async { _ = try? await recordedLimits() }

    private func recordedLimits() async throws -> AuditRetention {
        try await core.pool.writeWithoutTransaction { db in
            try core.audit.transaction(in: db) { db in
                let limits = retention.withLock { $0 }
                return (limits, try limits.store(in: db))
            }
        }
    }

    func run() async {
        async let _ = watchFiles()
        async let _ = forgetHours()
        async let _ = deleteDueObjects()
        await archive()
    }

    private func watchFiles() async {
        while (try? await Task.sleep(for: Housekeeping.interval)) != nil {
            await core.lookAtDisk()
            await core.checkpointWhenIdle()
        }
    }

    private func deleteDueObjects() async {
        var lastFailure: String?
        while (try? await Task.sleep(for: Housekeeping.interval)) != nil {
            do {
                while try await core.pool.read({ db in try DeletionSchedule.hasDueObjects(in: db) }) {
                    let deleted: [String] = try await core.changeAll { db in
                        let events = try DeletionSchedule.deleteDueObjects(in: db)
                        return (events.compactMap(\.objectID), events)
                    }
                    for kid in deleted { core.keys.forget(kid) }
                }
                lastFailure = nil
            } catch {
                guard !Task.isCancelled, lastFailure != "\(error)" else { continue }
                lastFailure = "\(error)"
                logger.warning("cannot carry out scheduled deletions; retrying", metadata: ["reason": "\(error)"])
            }
        }
    }

    /// The tally of uses keeps days for good, and hours for some months.
    private func forgetHours() async {
        while !Task.isCancelled {
            var next: Int64? = 0
            while let id = next {
                // What fails, as on a full disk, is done the next time.
                next =
                    (try? await core.pool.write { db in
                        try UsageStore.removeHours(
                            before: Timestamp.now.seconds - UsageStore.hoursKept, from: id, in: db)
                    }) ?? nil
            }
            try? await Task.sleep(for: Housekeeping.tallyInterval)
        }
    }

    /// On a thread of its own, so that it holds up neither logins nor new keys.
    private func archive() async {
        let thread = NIOThreadPool(numberOfThreads: 1)
        thread.start()
        var last: (retention: AuditRetention, time: ContinuousClock.Instant)?
        var recorded: AuditRetention?
        var complaint = ""
        var pace: Int64 = 0
        while !Task.isCancelled {
            let retention = retention.withLock { $0 }
            let isThorough =
                last.map { $0.retention != retention || .now - $0.time > Housekeeping.archiveInterval } ?? true
            var isMore = false
            do {
                if recorded != retention { recorded = try await recordedLimits() }
                // The settings were reloaded meanwhile.
                guard recorded == retention else { continue }
                isMore = try await thread.runIfActive { [core, pace, logger] in
                    try core.archiver.keep(to: retention, pace: pace, isThorough: isThorough, logger: logger)
                }
                complaint = ""
            } catch {
                let reason = "\(error)"
                if let error = error as? DatabaseError, let answer = KMSError(storage: error) {
                    core.storage.failed(answer, reason)
                } else if reason != complaint {
                    logger.error("cannot archive the audit log", metadata: ["reason": "\(reason)"])
                }
                complaint = reason
            }
            if isThorough { last = (retention, .now) }
            if isMore { continue }
            let before = core.audit.count
            try? await Task.sleep(for: Housekeeping.interval)
            pace = core.audit.count - before
        }
        try? await thread.shutdownGracefully()
    }
}

extension KMSCore {
    var archiver: AuditArchiver {
        let directory = DataDirectory(Path.parent(of: pool.path))
        return AuditArchiver(database: pool, chain: chain, folder: ArchiveFolder(of: directory))
    }
}
