// SPDX-License-Identifier: Apache-2.0
internal import GRDB
internal import Glibc
internal import KMSModel
internal import KMSStore
internal import KMSSupport

/// Deletes the automatic backups in a folder that newer ones supersede, and more when disk space is short.
struct OldBackups {
    private struct File {
        let path: String
        let time: Int64
        /// It orders the backups of one second.
        let modified: (seconds: Int, nanoseconds: Int)
        /// The bytes that deleting it frees.
        let bytes: Int
    }

    let space: BackupSpace
    let lineage: BackupLineage

    private static var keptDays: Int { 7 }

    /// Lets one backup at a time write into kmsd's own folder, and deletes what a killed one has left there.
    static func locking<Value>(_ folder: String, _ body: () throws -> Value) throws -> Value {
        guard let lock = FileLock(folder: folder) else { throw StartError(cannot: "open \(folder)", errno) }
        guard lock.take(waiting: true) == .taken else { return try body() }
        for name in (try? GivenFile.names(inFolder: folder)) ?? []
        where name.hasPrefix("kmsd-2") && name.contains("Z.unfinished-") {
            unlink("\(folder)/\(name)")
        }
        return try lock.holding(body)
    }

    /// The file that the operator means: a folder stands for its newest backup, and nil for kmsd's own folder.
    static func file(named path: String?, of directory: DataDirectory) throws(StartError) -> String {
        guard let path else { return try newest(in: directory.backups.path) }
        return access(path + "/.", F_OK) == 0 && !path.isEmpty ? try newest(in: DataDirectory(path).path) : path
    }

    /// The newest file, even if it is damaged. A copy has lost its modification time.
    static func newest(in folder: String) throws(StartError) -> String {
        var files: [(time: Int64, path: String)] = []
        for path in try BackupFolder.files(in: folder) {
            var status = stat()
            guard stat(path, &status) == 0 else { throw StartError(cannot: "read \(path)", errno) }
            let time = BackupFolder.time(inName: path)?.seconds ?? BackupLineage.Origin(of: path)?.time
            files.append((time ?? Int64(status.st_mtim.tv_sec), path))
        }
        // A clock that was once ahead must not make an old file the newest for ever.
        let past = files.filter { $0.time <= Timestamp.now.seconds }
        guard let newest = past.max(by: <) ?? files.max(by: <) else {
            throw StartError("\(folder) has no automatic backup; run kmsd backup, or specify a file", .noInput)
        }
        return newest.path
    }

    /// Keeps the two newest files, and the last one of each of the latest seven days that have one.
    func deleteSuperseded() throws(StartError) {
        var days: Set<Int64> = []
        for (index, file) in try files().reversed().enumerated() {
            let isLastOfDay = days.insert(file.time / 86_400).inserted && days.count <= Self.keptDays
            guard index >= 2, !isLastOfDay else { continue }
            guard unlink(file.path) == 0 else { throw StartError(cannot: "delete \(file.path)", errno) }
        }
    }

    /// This KMS's backups, the oldest first.
    private func files() throws(StartError) -> [File] {
        let now = Timestamp.now.seconds
        return try BackupFolder.files(in: space.folder).compactMap(backup).filter { $0.time <= now }.sorted {
            ($0.time, $0.modified.seconds, $0.modified.nanoseconds) < (
                $1.time, $1.modified.seconds, $1.modified.nanoseconds
            )
        }
    }

    /// Makes room for a new backup or, failing that, for kmsd alone. If neither is possible, nothing is deleted.
    func prune(toFit bytes: Int, onDelete: (String) -> Void) throws(StartError) {
        let files = try expendable()
        let available = files.reduce(0) { $0 + $1.bytes }
        // Some file systems report freed space late, so it is counted here.
        var missing = [bytes, 0].map { space.shortfall(for: $0) }.first { $0 <= available } ?? 0
        for file in files where missing > 0 && file.bytes > 0 {
            guard unlink(file.path) == 0 else { throw StartError(cannot: "delete \(file.path)", errno) }
            missing -= file.bytes
            onDelete(file.path)
        }
    }

    /// This KMS's backups that are older than the newest intact one, the oldest first.
    private func expendable() throws(StartError) -> ArraySlice<File> {
        let files = try files()
        let newest = files.lastIndex { file in
            test(file.path) { db in try String.fetchOne(db, sql: "PRAGMA integrity_check(1)") == "ok" }
        }
        return files.prefix(newest ?? 0)
    }

    private func backup(at path: String) -> File? {
        var status = stat()
        guard lstat(path, &status) == 0, status.st_mode & S_IFMT == S_IFREG,
            let origin = BackupLineage.Origin(of: path), lineage.includes(origin)
        else { return nil }
        let bytes = status.st_nlink == 1 ? Int(status.st_blocks) * 512 : 0
        return File(
            path: path, time: origin.time, modified: (status.st_mtim.tv_sec, status.st_mtim.tv_nsec), bytes: bytes)
    }

    private func test(_ path: String, _ condition: (Database) throws -> Bool) -> Bool {
        (try? KMSDatabase.openForReading(path).read(condition)) ?? false
    }
}
