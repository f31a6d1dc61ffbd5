internal import GRDB
internal import Glibc
internal import KMSStore

/// What is to be seen to of the files on the disk, beside the requests.
extension KMSCore {
    /// How long nothing was written before all of it goes into the main file of the database.
    private static var idleSeconds: Int { 5 }

    /// After a failed write: tries others, in the journal and the database, large enough not to fit into the last corner of a
    /// full disk.
    ///
    /// - Throws: `KMSError` 503 while one fails.
    package func probeStorage() async throws {
        await lookAtDisk()
        do {
            try storage.checkRoom()
            try await storage.observing {
                try audit.probeJournal()
                try await pool.write { db in
                    try SettingStore.set(.writeProbe, [UInt8](repeating: 0, count: 32_768), in: db)
                }
            }
            storage.recovered()
        } catch let error as KMSError {
            throw KMSError(.serviceUnavailable, error.message)
        }
    }

    /// Sees whether there is room, and keeps some of it.
    func lookAtDisk() async {
        var free = 0
        if room.isReserveGiven {
            free = (try? await pool.read { db in try DatabaseSize(db) })?.freeBytes ?? 0
        }
        storage.look(freeInDatabase: free)
    }

    /// Brings everything into the main file of the database when nothing was written for some seconds, so that a copy of that
    /// file alone has it.
    func checkpointWhenIdle() async {
        var status = stat()
        guard !audit.hasWaitingRecords, stat(pool.path + "-wal", &status) == 0, status.st_size > 0,
            time(nil) - status.st_mtim.tv_sec >= KMSCore.idleSeconds
        else { return }
        _ = await checkpoint(waits: false)
    }

    /// - Parameter waits: some seconds, for those who read an older state.
    /// - Returns: whether the main file has everything.
    private func checkpoint(waits: Bool) async -> Bool {
        do {
            try await pool.writeWithoutTransaction { db in
                if !waits { try KMSDatabase.setPatience(0, db) }
                defer { if !waits { try? KMSDatabase.setPatience(KMSDatabase.patience, db) } }
                _ = try db.checkpoint(.truncate)
            }
            return true
        } catch {
            return false
        }
    }

    /// The end of a server: everything that was answered is in the main file of the database, and on the disk.
    ///
    /// - Returns: false when the files beside it are still needed.
    func settleAll() async -> Bool {
        let isSettled = await audit.settleAndEmpty()
        return await checkpoint(waits: true) && isSettled
    }
}
