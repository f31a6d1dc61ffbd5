// SPDX-License-Identifier: Apache-2.0
internal import Glibc
package import KMSModel
internal import KMSSupport

/// The outcome of the backups, which the server reports as metrics and to its clients.
///
/// The server creates the file, and a backup overwrites it in place. That works on a full disk, keeps the owner, and leaves
/// the directory of an older kmsd unchanged. Its first line has a fixed length, and the last backup's path follows.
package struct BackupStatus {
    /// When the newest backup began, in Unix time; 0 if there is none.
    package private(set) var lastSuccess: Int64 = 0
    package private(set) var hasFailed = false
    package private(set) var file: String = ""

    private static var length: Int { 32 }

    static func path(in directory: DataDirectory) -> String { directory.path + "/backup.status" }

    package static func create(in directory: DataDirectory) {
        // If this fails, only the backups in kmsd's own folder are reported.
        try? directory.write(Secret(BackupStatus().line), to: path(in: directory), mode: 0o600)
    }

    /// Only a file that still exists counts as a backup.
    package static func current(in directory: DataDirectory) -> BackupStatus {
        var status = withFile(in: directory, O_RDONLY) { status, _ in status } ?? BackupStatus()
        var found = ((try? BackupFolder.files(in: directory.backups.path)) ?? []).compactMap { file in
            BackupFolder.time(inName: file).map { ($0.seconds, file) }
        }
        if access(status.file, F_OK) == 0 || errno != ENOENT { found.append((status.lastSuccess, status.file)) }
        // A time in the future would vouch for keys that the backup lacks.
        let now = Timestamp.now.seconds
        (status.lastSuccess, status.file) = found.filter { $0.0 <= now }.max(by: <) ?? (0, "")
        return status
    }

    /// - Parameter success: nil if the backup failed.
    package static func record(_ success: (start: Timestamp, file: String)?, in directory: DataDirectory) {
        _ = withFile(in: directory, O_RDWR) { old, descriptor -> Bool in
            let new = BackupStatus(
                lastSuccess: success?.start.seconds ?? old.lastSuccess, hasFailed: success == nil,
                file: success?.file ?? old.file)
            let bytes = (new.line + new.file).utf8
            return writeAll(bytes, to: descriptor) && ftruncate(descriptor, bytes.count) == 0
        }
    }

    private var line: String {
        let text = "\(lastSuccess) \(hasFailed ? "failed" : "ok")"
        return text + String(repeating: " ", count: Self.length - text.utf8.count - 1) + "\n"
    }

    /// Returns nil unless the file has exactly our format.
    private static func withFile<Value>(
        in directory: DataDirectory, _ mode: CInt, _ body: (BackupStatus, CInt) -> Value
    ) -> Value? {
        let descriptor = open(path(in: directory), mode | O_CLOEXEC | O_NOFOLLOW | O_NONBLOCK)
        guard descriptor >= 0 else { return nil }
        defer { close(descriptor) }
        var bytes = [UInt8](repeating: 0, count: length + Int(PATH_MAX))
        guard case let count = pread(descriptor, &bytes, bytes.count, 0), count >= length else { return nil }
        let text = String(decoding: bytes.prefix(length), as: UTF8.self)
        let file = String(decoding: bytes[length..<count], as: UTF8.self)
        guard let time = Int64(text.prefix(while: { $0 != " " })) else { return nil }
        let candidates = [false, true].map { BackupStatus(lastSuccess: time, hasFailed: $0, file: file) }
        return candidates.first { $0.line == text }.map { body($0, descriptor) }
    }
}
