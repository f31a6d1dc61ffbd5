internal import GRDB
internal import KMSModel
internal import KMSStore
internal import KMSSupport
internal import Logging
internal import NIOPosix

/// What a server does for its files beside the requests: it watches the disk, makes the main file of the database whole when
/// nothing happens, and moves old audit records to archives.
struct Housekeeping: Sendable {
    private static var interval: Duration { .seconds(1) }
    /// Between looks at the archives that are there.
    private static var archiveInterval: Duration { .seconds(3_600) }

    private static var tallyInterval: Duration { .seconds(86_400) }

    let core: KMSCore
    private let retention: Locked<AuditRetention>
    let logger: Logger
    private let lastRecordBeforeStart: Timestamp

    init(core: KMSCore, retention: AuditRetention, logger: Logger) {
        self.core = core
        self.retention = Locked(retention)
        self.logger = logger
        let time: Int64? = try? core.pool.read { db in try AuditStore.time(after: core.audit.count - 1, in: db) }
        lastRecordBeforeStart = Timestamp(seconds: time ?? 0)
    }

    /// Takes the limits of settings that were read again.
    func reload(_ new: AuditRetention) async {
        let old = retention.withLock { retention in
            defer { retention = new }
            return retention
        }
        guard new != old else { return }
        logger.notice("the audit log has new limits", metadata: Housekeeping.metadata(new))
        await recordLimits()
    }

    func logLimits() {
        let limits = retention.withLock { $0 }
        if limits.keepDays == nil, limits.databaseMegabytes == nil {
            logger.warning("the audit log has no limit, and grows until the disk is full; set audit.database_megabytes")
        } else {
            logger.info("audit retention", metadata: Housekeeping.metadata(limits))
        }
    }

    private static func metadata(_ limits: AuditRetention) -> Logger.Metadata {
        func shown(_ limit: Int?) -> Logger.MetadataValue { .string(AuditRetention.text(limit)) }
        return [
            "keep_days": shown(limits.keepDays), "database_megabytes": shown(limits.databaseMegabytes),
            "archive_days": shown(limits.archiveDays), "archive_megabytes": shown(limits.archiveMegabytes),
            "management_days": shown(limits.managementDays),
        ]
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
        async let _ = removeExpiredRows()
        await archive()
    }

    private func watchFiles() async {
        while (try? await Task.sleep(for: Housekeeping.interval)) != nil {
            await core.lookAtDisk()
            await core.checkpointWhenIdle()
        }
    }

    /// Removes expired approval requests, and hourly usage counts after some months. Daily counts are kept.
    private func removeExpiredRows() async {
        while !Task.isCancelled {
            try? await core.pool.write { db in try ApprovalStore.deleteExpired(in: db) }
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
        var clock: ClockTrust = ClockTrust(lastSeen: lastRecordBeforeStart)
        while !Task.isCancelled {
            let retention = retention.withLock { $0 }
            let isThorough =
                last.map { $0.retention != retention || .now - $0.time > Housekeeping.archiveInterval } ?? true
            var isMore = false
            do {
                if recorded != retention { recorded = try await recordedLimits() }
                // The settings were reloaded meanwhile.
                guard recorded == retention else { continue }
                let limits: AuditRetention = clock.isTrusted() ? retention : retention.withoutDeletionByAge
                // A start is the most likely time for a wrong clock, and these records cannot be replaced.
                let expiryDays: Int? = isThorough && last != nil ? limits.managementDays : nil
                isMore = try await thread.runIfActive { [core, pace, logger] in
                    if let expiryDays, try core.archiver.expireManagementRecords(after: expiryDays) {
                        logger.info("deleted old management records", metadata: ["setting": "audit.management_days"])
                    }
                    return try core.archiver.keep(to: limits, pace: pace, isThorough: isThorough, logger: logger)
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
        AuditArchiver(database: pool, chain: chain, folder: ArchiveFolder(of: directory))
    }
}
