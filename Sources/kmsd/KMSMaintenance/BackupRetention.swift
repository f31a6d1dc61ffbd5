// SPDX-License-Identifier: Apache-2.0
internal import GRDB
internal import Glibc
internal import KMSStore
internal import KMSSupport

/// Sorts the automatic backups of a folder by whether the live data continues them, and deletes superseded ones.
struct BackupRetention: Sendable {
    /// The earlier states of the live data, the latest first.
    private(set) var own: [BackupFile] = []
    /// They may have keys that the live data lacks, so they stay.
    private(set) var others: [BackupFile] = []
    let unreadable: [String]
    /// The IDs of the keys that were erased since the oldest of its own backups.
    private var erased: [String] = []

    private static var keptDays: Int { 7 }

    /// Whether the backups under an earlier master key must stay as they are. In a folder that survives kmsd's disk, they may
    /// be all that the operator's saved key opens, until a copy of the new key has passed the test.
    let keepsOldKey: Bool

    /// - Parameter isCopy: a backup without a verdict is then the operator's, and stays.
    init(in folder: String, of directory: DataDirectory, isCopy: Bool = false, _ environment: BackupEnvironment) throws
    {
        // The files come first, or a new one would be ahead of the live data.
        let found = try BackupFile.all(in: folder)
        unreadable = found.unreadable
        let live = try KMSDatabase.openWithoutTrace(directory.databaseFile)
        defer { try? live.close() }
        let (id, standing) = try live.read { db in
            (try DataStore.masterKeyID(in: db), try TestedMasterKey(in: directory).standing(in: db))
        }
        keepsOldKey = standing != .elsewhere && environment.survives(folder, directory.databaseFile)
        for backup in found.backups where backup.verdict != nil || !isCopy {
            guard (try? backup.isContinued(by: live)) == true else {
                others.append(backup)
                continue
            }
            if !keepsOldKey || backup.content.masterKeyID == id { own.append(backup) }
        }
        guard let oldest = own.last else { return }
        erased = try live.read { db in try Revocations.erasedKeys(after: oldest.content.lastRevocation, in: db) }
    }

    /// Lets one process at a time write into a folder of backups, and deletes what a killed one has left there.
    static func locking<Value>(_ folder: String, _ body: () throws -> Value) throws -> Value {
        guard let lock = FileLock(folder: folder) else { throw StartError(cannot: "open \(folder)", errno) }
        guard lock.take(waiting: true) == .taken else { return try body() }
        for name in (try? GivenFile.names(inFolder: folder)) ?? []
        where name.hasPrefix("kmsd-") && name.contains("Z.unfinished-")
            || name.hasPrefix("revocations-") && name.contains(".unfinished-")
        {
            unlink("\(folder)/\(name)")
        }
        return try lock.holding(body)
    }

    /// Keeps the two latest backups, and the last one of each of the latest seven days that have one. Of those days, it also
    /// keeps the last one with an erased key, and the last one that the previous release can open.
    ///
    /// A damaged backup supersedes only those with the same damage, and one without a verdict supersedes none.
    func deleteSuperseded(by latest: BackupFile) throws(StartError) {
        guard latest.verdict != nil else { return }
        let candidates = own.filter { backup in
            backup.content.records <= latest.content.records
                && BackupVerdict.is(latest.verdict, asGoodAs: backup.verdict)
        }
        var days: Set<Int64> = []
        let lastOfTheirKind = [
            candidates.first { $0.hasAny(of: erased) }, candidates.first { $0.content.format < latest.content.format },
        ].map { $0?.path }
        for (index, backup) in candidates.enumerated() {
            let isLastOfDay = days.insert(backup.time / 86_400).inserted
            let isKept = days.count <= Self.keptDays && (isLastOfDay || lastOfTheirKind.contains(backup.path))
            guard index >= 2, !isKept, backup.path != latest.path, Path.link(at: backup.path) == nil else { continue }
            guard unlink(backup.path) == 0 else { throw StartError(cannot: "delete \(backup.path)", errno) }
        }
    }

    /// Makes room for a new backup or, failing that, for kmsd alone. If neither is possible, nothing is deleted.
    ///
    /// - Parameter keeper: the oldest backup that must stay.
    func prune(before keeper: BackupFile, toFit bytes: Int, in space: BackupSpace, onDelete: (String) -> Void)
        throws(StartError)
    {
        let files = own.drop { $0.path != keeper.path }.dropFirst().reversed().map {
            ($0.path, Self.bytes(of: $0.path))
        }
        let available = files.reduce(0) { $0 + $1.1 }
        // Some file systems report freed space late, so it is counted here.
        var missing = [bytes, 0].map { space.shortfall(for: $0) }.first { $0 <= available } ?? 0
        for (path, freed) in files where missing > 0 && freed > 0 {
            guard unlink(path) == 0 else { throw StartError(cannot: "delete \(path)", errno) }
            missing -= freed
            onDelete(path)
        }
    }

    /// The latest backup that the checks have found intact, and whose bytes are still the same.
    func lastIntact(under key: BackupKey) -> BackupFile? {
        own.first { $0.verdict?.grade == .intact && (try? $0.isAuthentic(under: key)) == true }
    }

    /// The bytes that deleting a file frees.
    private static func bytes(of path: String) -> Int {
        var status = stat()
        guard lstat(path, &status) == 0, status.st_mode & S_IFMT == S_IFREG, status.st_nlink == 1 else { return 0 }
        return Int(status.st_blocks) * 512
    }
}
