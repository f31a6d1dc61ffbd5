package import GRDB
internal import Glibc
internal import KMSModel
internal import KMSSupport
internal import Logging

/// Moves the oldest records of the audit log out of the database: into archives first, and out of the table when those are
/// on the disk. Killed at any moment, it goes on where it was.
///
/// It may work beside requests and beside another process: each of its transactions takes some milliseconds.
package struct AuditArchiver {
    /// Records of one archive.
    package static var most: Int64 { 100_000 }
    /// Records that are read or removed at once.
    private static var part: Int { 1_000 }

    package let database: any DatabaseWriter
    package let chain: AuditChain
    package let folder: ArchiveFolder

    package init(database: any DatabaseWriter, chain: AuditChain, folder: ArchiveFolder) {
        (self.database, self.chain, self.folder) = (database, chain, folder)
    }

    /// - Throws: `StartError` when somebody else than kmsd has written it.
    package func link(in db: Database) throws -> AuditLink {
        guard let link = try AuditStore.link(in: db) else { return AuditLink() }
        guard chain.isAuthentic(link) else {
            throw StartError(
                "the link between the audit log and its archives was changed; run kmsd verify", .data)
        }
        return link
    }

    // MARK: Into an archive

    /// Archives the records up to `last` that are in no archive yet.
    ///
    /// - Parameter copiesFirst: whether to copy their management records before any can leave the audit table, so that no
    ///   search misses them. That takes space before it frees any.
    /// - Returns: how many these were.
    package func archive(through last: Int64, copiesFirst: Bool) throws -> Int64 {
        let old: AuditLink = try database.read { db in try link(in: db) }
        let begin = old.archived
        guard last > begin.sequence else { return 0 }
        // Now, while their numbers still tell them from this log's archives.
        for later in try folder.archives() where later.first > begin.sequence + 1 { try setAside(later.path) }
        let path = folder.path(first: begin.sequence + 1)
        // One that is there was finished before kmsd was killed.
        guard let end = try found(path) ?? write(path, after: begin, through: last) else { return 0 }
        if copiesFirst, !old.lacksCopies {
            var copy: ManagementCopy = ManagementCopy(self, after: old.copyPosition, through: end.sequence)
            try copy.run(archive: path)
        }
        let event = AuditEvent(
            system: AuditVerb.Opening.archived.message(
                "\(begin.sequence + 1) to \(end.sequence) were moved to an archive"))
        try database.write { db in
            var link = try link(in: db)
            link.archived = end
            try AuditStore.setLink(chain.sealed(link), in: db)
            try chain.append([event], in: db)
        }
        return end.sequence - begin.sequence
    }

    /// The end of an archive that is there and has what the database has. Another one is set aside.
    private func found(_ path: String) throws -> AuditLink.Mark? {
        guard let end = try ArchiveReader.end(path) else { return nil }
        if try database.read({ db in try AuditStore.mark(through: end.sequence, in: db) }) == end { return end }
        try setAside(path)
        return nil
    }

    /// Keeps an archive under a name that is no archive's. It is from the time after the backup from which the database was
    /// restored, or of another kmsd.
    private func setAside(_ path: String) throws {
        guard let (place, descriptor) = TemporaryPath.makeFile(path + ".other-") else {
            throw FileCheck.failure("make", path + ".other", errno)
        }
        close(descriptor)
        guard rename(path, place) == 0 else { throw FileCheck.failure("rename", path, errno) }
    }

    private func write(
        _ path: String, after begin: AuditLink.Mark, through last: Int64
    ) throws -> AuditLink.Mark? {
        let writer = try ArchiveWriter(path, after: begin)
        var end = begin
        while end.sequence < last {
            try database.read { db in
                try AuditStore.forEach(after: end.sequence, through: last, most: AuditArchiver.part, in: db) {
                    try writer.append($0, record: $1, chain: $2)
                }
            }
            guard writer.end != end else { break }
            end = writer.end
        }
        guard end != begin else { return nil }
        let time = try database.read { db in try AuditStore.time(after: end.sequence - 1, in: db) }
        try writer.finish(at: Timestamp(seconds: time ?? Timestamp.now.seconds))
        try FileCheck.sync(folder.path)
        return end
    }

    // MARK: Out of the database

    /// Removes what is in archives from the database.
    package func removeArchived() throws {
        while try removePart() {}
    }

    /// - Returns: whether there is more.
    private func removePart() throws -> Bool {
        var isMore = false
        try database.writeWithoutTransaction { db in
            // After a power cut the records may be there again, and so is the border.
            try KMSDatabase.withoutFlush(db) {
                try db.inTransaction(.immediate) {
                    isMore = try chain.removeArchived(most: AuditArchiver.part, after: link(in: db), in: db)
                    return .commit
                }
            }
        }
        return isMore
    }

    /// Gives free pages of the database back to the disk, but for some that the next records need. A database that was made
    /// before kmsd had archives keeps them all: SQLite can only shrink files that were made for it.
    package func release(butFor bytes: Int) throws {
        while try releasePart(bytes) {}
    }

    private func releasePart(_ spare: Int) throws -> Bool {
        try database.writeWithoutTransaction { db in
            let size = try DatabaseSize(db)
            let excess = size.free - spare / size.page
            guard size.canShrink, excess > 0 else { return false }
            try KMSDatabase.withoutFlush(db) {
                try db.execute(sql: "PRAGMA incremental_vacuum(\(min(excess, AuditArchiver.part)))")
            }
            return excess > AuditArchiver.part
        }
    }

    // MARK: Deleted archives

    /// Deletes the oldest archives, until those that are left have no more than `bytes` and are not older than `time`.
    func deleteArchives(beyond bytes: Int?, before time: Timestamp?, logger: Logger) throws {
        guard bytes != nil || time != nil else { return }
        let current: AuditLink = try database.read { db in try link(in: db) }
        let archived = current.archived.sequence
        // Later ones may be all that is left of the time after a backup.
        var archives = try folder.archives().filter { $0.first <= archived }[...]
        var size = archives.reduce(0) { $0 + $1.bytes }
        while let oldest = archives.popFirst() {
            let isTooOld = time.map { oldest.time < $0 } ?? false
            guard isTooOld || bytes.map({ size > $0 }) ?? false else { return }
            let setting = isTooOld ? "audit.archive_days" : "audit.archive_megabytes"
            let next = try archives.first.flatMap { try ArchiveReader.beginning($0.path) }
            // It stays until its management records are copied.
            guard next?.sequence ?? archived <= current.copyPosition else { return }
            // The records of a deleted archive must not stay in the database.
            if try database.read({ db in try link(in: db).removed.sequence }) < next?.sequence ?? .max {
                try removeArchived()
            }
            try database.write { db in
                var link = try link(in: db)
                let border = next ?? link.archived
                // Otherwise kmsd was killed before it could delete the file, or the file was brought back.
                guard border.sequence > link.deleted.sequence, border.sequence <= link.archived.sequence else { return }
                link.deleted = border
                try AuditStore.setLink(chain.sealed(link), in: db)
                let event = AuditEvent(
                    system: AuditVerb.Opening.archiveDeleted.message(
                        "the audit records \(oldest.first) to \(border.sequence) was deleted, "
                            + "because of \(setting)"))
                try chain.append([event], in: db)
            }
            guard unlink(oldest.path) == 0 || errno == ENOENT else {
                throw StartError(cannot: "delete \(oldest.path)", errno)
            }
            // Sooner or later the limit deletes the audit record of this deletion, too.
            logger.info(
                "deleted an archive of the audit log", metadata: ["file": "\(oldest.path)", "setting": "\(setting)"])
            size -= oldest.bytes
        }
    }
}
