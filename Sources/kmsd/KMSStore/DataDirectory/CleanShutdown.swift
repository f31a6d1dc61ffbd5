// SPDX-License-Identifier: Apache-2.0
internal import FoundationEssentials
package import GRDB
internal import Glibc

/// What a server stores at shutdown, so that a restart does not postpone the same deletions again.
///
/// The record is bound to the change time of the lock file. No copy preserves that time, and each start advances it. So the
/// record is valid only once, and only in the original directory.
package struct CleanShutdown: Codable, Sendable {
    /// When the server last checked the clock, in Unix time.
    package let time: Int64
    /// The dates of postponed deletions in Unix time, by object ID.
    package let postponed: [String: Int64]
    private let lockStamp: String?

    package init(of directory: DataDirectory, time: Int64, postponed: [String: Int64]) {
        self.time = time
        self.postponed = postponed
        lockStamp = Self.lockStamp(of: directory)
    }

    package func store(in db: Database) throws {
        try SettingStore.set(.cleanShutdown, Array(try JSONEncoder().encode(self)), in: db)
    }

    /// Returns the record if it is valid, and invalidates it.
    package static func take(from directory: DataDirectory, in db: Database) -> CleanShutdown? {
        guard let stamp = lockStamp(of: directory), advanceChangeTime(of: directory.lockFile),
            let stored = try? SettingStore.value(.cleanShutdown, in: db),
            let record = try? JSONDecoder().decode(Self.self, from: Data(stored))
        else { return nil }
        return record.lockStamp == stamp ? record : nil
    }

    private static func advanceChangeTime(of file: String) -> Bool {
        var status = stat()
        return stat(file, &status) == 0 && chmod(file, status.st_mode & 0o777) == 0
    }

    private static func lockStamp(of directory: DataDirectory) -> String? {
        var status = stat()
        guard stat(directory.lockFile, &status) == 0 else { return nil }
        return "\(status.st_ino) \(status.st_ctim.tv_sec) \(status.st_ctim.tv_nsec)"
    }
}
