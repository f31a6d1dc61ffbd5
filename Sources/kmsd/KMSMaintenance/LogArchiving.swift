internal import GRDB
internal import KMSModel
package import KMSStore
package import Logging

/// `kmsd archive-log`: moves audit records to archives at once, also beside a running server, and gives the room back. It is
/// what helps when the disk is full.
package struct LogArchiving: Sendable {
    package var directory: DataDirectory
    package var masterKey: MasterKeySource
    /// Only records that are older; nil: all.
    package var days: Int?

    package init(in directory: DataDirectory, masterKey: MasterKeySource) {
        self.directory = directory
        self.masterKey = masterKey
    }

    package struct Result: Sendable {
        package var records: Int64 = 0
        /// In bytes.
        package var archives = 0
        package var folder: String
        /// Of the disk, in bytes.
        package var free = 0
        /// Of the database, for records to come.
        package var freeInDatabase = 0
        /// Bytes that still have to become free before a server signs again.
        package var lack = 0
    }

    package func run(logger: Logger) throws -> Result {
        try directory.checkModes()
        DiskRoom.giveWhenFull(directory, logger: logger)
        let found = try DataStore.masterKey(of: directory, from: masterKey)
        let pool = try directory.openWithoutMigrating()
        defer { try? pool.close() }
        let keys = try pool.read { db in try StoreKeys.open(try DataStore.engine(directory, found, in: db), in: db) }
        let folder = ArchiveFolder(of: directory)
        do {
            var result = try run(AuditArchiver(database: pool, chain: keys.chain, folder: folder))
            result.lack = DiskRoom(directory: directory.path, logger: logger)
                .lack(free: result.free, freeInDatabase: result.freeInDatabase)
            return result
        } catch let error as DatabaseError {
            throw StartError(cannotWrite: "the database", error, at: directory.databaseFile)
        }
    }

    private func run(_ archiver: AuditArchiver) throws -> Result {
        try archiver.folder.make()
        var result = Result(folder: archiver.folder.path)
        // What is recorded from now on stays.
        let last = try archiver.database.read { db in try AuditStore.head(in: db)?.count ?? 0 }
        var isMore = true
        while isMore {
            let count = try archiver.folder.locked(waits: true) { try step(archiver, through: last) } ?? 0
            result.records += count
            isMore = count > 0
        }
        try archiver.release(butFor: 0)
        archiver.database.writeWithoutTransaction { db in _ = try? db.checkpoint(.truncate) }
        result.archives = try archiver.folder.archives().reduce(0) { $0 + $1.bytes }
        result.free = DiskSpace(of: directory.path)?.free ?? 0
        result.freeInDatabase = try archiver.database.read { db in try DatabaseSize(db) }.freeBytes
        return result
    }

    /// Makes one archive, small enough for the room that there is.
    private func step(_ archiver: AuditArchiver, through last: Int64) throws -> Int64 {
        try archiver.removeArchived()
        let free = DiskSpace(of: directory.path)?.free ?? .max
        let end = try archiver.database.read { db -> Int64? in
            let archived = try archiver.link(in: db).archived.sequence
            let most = min(
                archived + max(1_000, min(AuditArchiver.most, Int64(free / LogArchiving.roomForRecord))), last)
            guard let days else { return most }
            return try AuditStore.last(
                before: Timestamp.now.seconds - Int64(days) * 86_400, after: archived, through: most, in: db)
        }
        let count = try end.map { try archiver.archive(through: $0, copiesFirst: false) } ?? 0
        try archiver.removeArchived()
        try archiver.copyManagementRecords()
        return count
    }

    /// Bytes on the disk while a record is moved: some for its archive, and more for the write-ahead log.
    private static var roomForRecord: Int { 400 }
}
