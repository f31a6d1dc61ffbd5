// SPDX-License-Identifier: Apache-2.0
internal import GRDB
internal import Glibc
internal import KMSStore
internal import KMSSupport

/// Gives a locked folder of backups what a restore needs beside them, and leaves nothing there that an earlier master key opens.
struct BackupUpkeep {
    struct Result {
        /// The backups that an earlier key still opens.
        var oldKeyFiles: [String] = []
        /// The file of revocations, if it has some that the live data lacks.
        var laterRevocations: String?
    }

    let folder: String
    let directory: DataDirectory
    let masterKey: MasterKey
    let environment: BackupEnvironment

    func run(after latest: BackupFile) throws -> Result {
        let retention = try BackupRetention(
            in: folder, of: directory, isCopy: folder != directory.backups.path, environment)
        try retention.deleteSuperseded(by: latest)
        let context = try ProcessContext.get()
        let keys = try KMSDatabase.read(directory) { db in
            try StoreKeys.open(CryptoEngine(masterKey: masterKey, in: context), in: db)
        }
        var result = Result()
        let file = RevocationFile(of: directory, keys, in: folder)
        try file.update()
        if !file.unapplied.withLock({ $0.isEmpty }) { result.laterRevocations = file.path }
        let earlier = try RetiredKeys(of: directory).update(folder, under: masterKey)
        guard !retention.keepsOldKey else { return result }
        for backup in try BackupFile.all(in: folder, orNamed: true).backups
        where backup.content.hasEarlierKey(than: latest.content) || hasOldSecrets(backup, like: latest, keys) {
            let old = try ([masterKey] + earlier).first { try $0.id(in: context) == backup.content.masterKeyID }
            if try old.map({ try reseal(backup.path, from: $0, earlier) }) != true {
                result.oldKeyFiles.append(backup.path)
            }
        }
        return result
    }

    /// A rotation of release 0.6.0 has left the credentials among the revocations under the old key.
    private func hasOldSecrets(_ backup: BackupFile, like latest: BackupFile, _ keys: StoreKeys) -> Bool {
        guard backup.content.newestObject == nil, backup.content.masterKeyID == latest.content.masterKeyID else {
            return false
        }
        let stale = try? KMSDatabase.openForReading(backup.path).read { db in
            try keys.revocations.resealedEntries(by: keys.engine, from: [], in: db)
        }
        return stale?.isEmpty == false
    }

    /// Keeps the file's format and history. Returns false for one that is damaged or has no MAC, which stays as it is.
    private func reseal(_ path: String, from old: MasterKey, _ earlier: [MasterKey]) throws -> Bool {
        guard Path.link(at: path) == nil, let size = FileStamp(of: path)?.size else { return false }
        try BackupSpace(in: folder, for: directory).check(size)
        do {
            try BackupMAC.copy(path, to: path, under: BackupKey(old)) { copy in
                _ = try BackupMAC.remove(from: copy)
                let database = try DatabaseQueue(path: copy)
                try database.writeWithoutTransaction { db in
                    try db.execute(sql: "PRAGMA secure_delete = ON; PRAGMA journal_mode = OFF")
                    try db.inTransaction {
                        try reseal(db, from: old, earlier)
                        return .commit
                    }
                }
                try database.close()
                try BackupMAC.append(to: copy, key: BackupKey(masterKey))
            }
            return true
        } catch let error as StartError where error.cause == .data {
            return false
        } catch let error as DatabaseError {
            guard error.cause == .data else { throw StartError(cannotWrite: "the backup \(path)", error, at: path) }
            return false
        }
    }

    private func reseal(_ db: Database, from old: MasterKey, _ earlier: [MasterKey]) throws {
        let keys = try StoreKeys.open(CryptoEngine(masterKey: old, in: ProcessContext.get()), in: db)
        if try StoreKeys.check(keys.engine, in: db) == .whole {
            try keys.rows.addFunctions(to: db)
            try keys.authenticateWrites(in: db)
        }
        _ = try MasterKeyRotation.reseal(keys, under: masterKey, earlierKeys: earlier, in: db)
    }
}
