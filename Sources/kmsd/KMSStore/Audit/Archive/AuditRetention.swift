package import GRDB
package import KMSModel
package import Logging

/// How long and how much of the audit log is kept; nil: without a limit.
package struct AuditRetention: Sendable, Equatable {
    /// That records stay in the database.
    package var keepDays: Int?
    /// Largest size of the database. Records leave it for archives while it is larger.
    package var databaseMegabytes: Int?
    /// That archives stay, from the time of their last record.
    package var archiveDays: Int?
    /// Largest size of all archives.
    package var archiveMegabytes: Int?
    /// The days for which management records stay searchable, whatever the other limits are.
    package var managementDays: Int?

    package init() {}

    package var withoutDeletionByAge: AuditRetention {
        var limits: AuditRetention = self
        limits.archiveDays = nil
        limits.managementDays = nil
        return limits
    }

    static var megabyte: Int { 1_000_000 }

    /// Of the limit, this much is for the write-ahead log, and for what arrives while records are moved.
    private static func slack(_ limit: Int) -> Int { min(max(limit / 8, 16 * megabyte), 128 * megabyte) }

    /// Fewer records are not worth an archive, unless they are a day too old.
    private static var fewest: Int64 { 10_000 }

    /// Free pages of the database that are kept for the next records.
    var spareBytes: Int {
        let spare = 64 * AuditRetention.megabyte
        return databaseBytes.map { min(spare, AuditRetention.slack($0)) } ?? spare
    }

    private var databaseBytes: Int? { databaseMegabytes.map { $0 * AuditRetention.megabyte } }

    var archiveBytes: Int? { archiveMegabytes.map { $0 * AuditRetention.megabyte } }

    var oldestArchive: Timestamp? {
        archiveDays.map { Timestamp(seconds: Timestamp.now.seconds - Int64($0) * 86_400) }
    }

    /// The last record that has to leave the database now, one archive at the most; nil: none has to.
    ///
    /// - Parameter link: all before `archived` has left already.
    package func last(after link: AuditLink, at now: Timestamp = .now, in db: Database) throws -> Int64? {
        let archived = link.archived.sequence
        let most = archived + AuditArchiver.most
        if let limit = databaseBytes,
            let last = try last(beyond: limit - AuditRetention.slack(limit), after: archived, in: db)
        {
            return last
        }
        guard let keepDays, let oldest = try AuditStore.time(after: archived, in: db) else { return nil }
        let end = now.seconds - Int64(keepDays) * 86_400
        // Once a day, so that a quiet log does not become thousands of archives.
        guard oldest < end - 86_400 else { return nil }
        return try AuditStore.last(before: end, after: archived, through: most, in: db)
    }

    /// The last record that a busy server archives before it has to, so that new records find old ones to replace
    /// (`AuditChain.makeRoom`); nil: the limit is far, or enough records are ready.
    ///
    /// - Parameter pace: how many records arrive between two looks.
    func last(aheadOf pace: Int64, after link: AuditLink, in db: Database) throws -> Int64? {
        guard let limit = databaseBytes, link.removable / 2 < pace else { return nil }
        return try last(beyond: limit - AuditRetention.slack(limit) * 3 / 2, after: link.archived.sequence, in: db)
    }

    /// The end of the next archive, if the database has more than `bytes` and enough records.
    private func last(beyond bytes: Int, after archived: Int64, in db: Database) throws -> Int64? {
        guard try DatabaseSize(db).usedBytes > bytes, let head = try AuditStore.head(in: db),
            head.count >= archived + 2 * AuditRetention.fewest
        else { return nil }
        return archived + min(max((head.count - archived) / 8, AuditRetention.fewest), AuditArchiver.most)
    }
}

extension AuditArchiver {
    /// From this pace on, new records push the archived ones out of the database.
    private static var busyPace: Int64 { 1_000 }

    /// Does what the settings ask for, up to one archive.
    ///
    /// - Parameters:
    ///   - retention: the settings.
    ///   - pace: how many records arrive between two looks.
    ///   - isThorough: also looks at the archives that are there.
    ///   - logger: is told of each archive that is deleted.
    /// - Returns: whether records were moved, so that there may be more.
    package func keep(to retention: AuditRetention, pace: Int64, isThorough: Bool, logger: Logger) throws -> Bool {
        let (link, last, removes) = try database.read { db -> (AuditLink, Int64?, Bool) in
            let link = try self.link(in: db)
            let due = try retention.last(after: link, in: db)
            if due == nil, pace >= AuditArchiver.busyPace {
                return (link, try retention.last(aheadOf: pace, after: link, in: db), false)
            }
            // Archived records leave first, which may be enough.
            return (link, link.removable > 0 ? nil : due, due != nil || link.removable > 0)
        }
        guard removes || last != nil || link.lacksCopies || (isThorough && link.archived.sequence > 0) else {
            return false
        }
        try folder.make()
        let hasMoved = try folder.locked(waits: false) {
            // A forgotten archive can return until the next one is due.
            let missing: StartError? = try last == nil ? missingArchive(for: link) : nil
            let hasCopied: Bool = try missing == nil && copyManagementRecords()
            let count = try last.map { try archive(through: $0, copiesFirst: true) } ?? 0
            if removes { try removeArchived() }
            try deleteArchives(beyond: retention.archiveBytes, before: retention.oldestArchive, logger: logger)
            try release(butFor: retention.spareBytes)
            if let missing { throw missing }
            return hasCopied || count > 0 || (removes && link.removable > 0)
        }
        return hasMoved ?? false
    }
}
