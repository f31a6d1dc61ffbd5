// SPDX-License-Identifier: Apache-2.0
internal import Glibc
package import KMSModel
internal import KMSSupport

/// The outcome of `kmsd backup`, which the server reports as metrics and to its clients.
///
/// The server creates the file, and a backup overwrites it in place. That works on a full disk, keeps the owner, and leaves
/// the directory of an older kmsd unchanged.
package struct BackupStatus {
    /// When the last successful backup began, in Unix time; 0 if there was none.
    package private(set) var lastSuccess: Int64 = 0
    package private(set) var hasFailed = false

    private static var length: Int { 32 }

    static func path(in directory: DataDirectory) -> String { directory.path + "/backup.status" }

    /// - Parameter start: that of the backup which the directory is restored from.
    package static func create(in directory: DataDirectory, start: Timestamp? = nil) {
        let status: BackupStatus = BackupStatus(lastSuccess: start?.seconds ?? 0)
        // If this fails, the metrics report a missing backup.
        try? directory.write(Secret(status.line), to: path(in: directory), mode: 0o600)
    }

    package static func current(in directory: DataDirectory) -> BackupStatus {
        withFile(in: directory, O_RDONLY) { status, _ in status } ?? BackupStatus()
    }

    /// - Parameter start: nil if the backup failed.
    package static func record(start: Timestamp?, in directory: DataDirectory) {
        _ = withFile(in: directory, O_RDWR) { old, descriptor -> Bool in
            let new = BackupStatus(lastSuccess: start?.seconds ?? old.lastSuccess, hasFailed: start == nil)
            return writeAll(new.line.utf8, to: descriptor)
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
        var bytes = [UInt8](repeating: 0, count: length + 1)
        guard pread(descriptor, &bytes, length + 1, 0) == length else { return nil }
        let text = String(decoding: bytes.prefix(length), as: UTF8.self)
        guard let time = Int64(text.prefix(while: { $0 != " " })) else { return nil }
        let candidates = [false, true].map { BackupStatus(lastSuccess: time, hasFailed: $0) }
        return candidates.first { $0.line == text }.map { body($0, descriptor) }
    }
}
