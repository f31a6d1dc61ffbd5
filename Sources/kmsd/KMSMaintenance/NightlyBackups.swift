// SPDX-License-Identifier: Apache-2.0
internal import GRDB
internal import Glibc
internal import KMSStore

/// `kmsd backup --prune`: deletes old nightly backups when disk space is short.
struct NightlyBackups {
    private struct File {
        let path: String
        let time: Int64
        /// The bytes that deleting it frees.
        let bytes: Int
    }

    let space: BackupSpace
    let lineage: BackupLineage

    private static func paths(in folder: String) -> [String] {
        ["Mon", "Tue", "Wed", "Thu", "Fri", "Sat", "Sun"].map { "\(folder)/kmsd-\($0)" }
    }

    /// The file that kmsd-backup.service wrote last, even if it is damaged. A copy has lost its modification time.
    static func newestPackaged() throws(StartError) -> String {
        let folder = "/var/lib/kmsd-backup"
        var files: [(time: Int64, path: String)] = []
        for path in paths(in: folder) {
            var status = stat()
            if stat(path, &status) == 0 {
                files.append((BackupLineage.Origin(of: path)?.time ?? Int64(status.st_mtim.tv_sec), path))
            } else if errno != ENOENT {
                throw StartError(cannot: "read \(path)", errno)
            }
        }
        guard let newest = files.max(by: <) else {
            throw StartError("\(folder) has no backup; run systemctl start kmsd-backup, or specify a file", .noInput)
        }
        return newest.path
    }

    /// Makes room for a new backup or, failing that, for kmsd alone. If neither is possible, nothing is deleted.
    func prune(toFit bytes: Int, onDelete: (String) -> Void) throws(StartError) {
        let files = expendable()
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
    private func expendable() -> ArraySlice<File> {
        let files = Self.paths(in: space.folder).compactMap(backup).sorted { $0.time < $1.time }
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
        return File(path: path, time: origin.time, bytes: bytes)
    }

    private func test(_ path: String, _ condition: (Database) throws -> Bool) -> Bool {
        (try? KMSDatabase.openForReading(path).read(condition)) ?? false
    }
}
