// SPDX-License-Identifier: Apache-2.0
internal import FoundationEssentials
internal import GRDB
internal import Glibc
internal import KMSStore
internal import KMSSupport

/// A scratch copy of an earlier release's database in today's format, so that no check knows an old schema.
struct MigratedCopy {
    let queue: DatabaseQueue
    private let folder: String

    private static var parent: String { "/var/tmp" }

    /// Returns nil if the database has today's format.
    init?(ifOutdated original: DatabaseQueue, of directory: DataDirectory, _ masterKey: MasterKey) throws {
        let (isCurrent, bytes) = try original.read { db in
            let engine = try CryptoEngine(masterKey: masterKey, in: ProcessContext.get())
            return (
                try Migrations.all.hasCompletedMigrations(db) && StoreKeys.check(engine, in: db) == .whole,
                try Int.fetchOne(db, sql: "SELECT page_count * page_size FROM pragma_page_count, pragma_page_size") ?? 0
            )
        }
        guard !isCurrent else { return nil }
        guard BackupSpace(in: Self.parent, for: directory).shortfall(for: bytes) == 0 else {
            throw StartError(
                "\(Self.parent) has no room for a copy of this older database; start kmsd serve on it once, then verify it",
                .inputOutput)
        }
        guard let folder = TemporaryPath.makeFolder(Self.parent + "/kmsd-verify-") else {
            throw StartError(cannot: "create a directory in \(Self.parent)", errno)
        }
        self.folder = folder
        do {
            queue = try Self.migrate(original, to: folder + "/kmsd.sqlite", masterKey)
        } catch {
            try? FileManager.default.removeItem(atPath: folder)
            throw error
        }
    }

    private static func migrate(_ original: DatabaseQueue, to path: String, _ masterKey: MasterKey) throws
        -> DatabaseQueue
    {
        try original.backup(to: DatabaseQueue(path: path))
        let pool = try KMSDatabase.open(path, rows: original.read { try StoreKeys.rowMACs(masterKey, in: $0) })
        _ = try pool.write { try StoreKeys.upgrade(masterKey, in: $0) }
        try pool.close()
        return try KMSDatabase.openWithoutTrace(path)
    }

    func remove() {
        try? queue.close()
        try? FileManager.default.removeItem(atPath: folder)
    }
}
