// SPDX-License-Identifier: Apache-2.0
internal import FoundationEssentials
package import GRDB
internal import Glibc
internal import KMSSupport

/// What is known of the backups, so that no request has to ask their disk. No backup has this file.
///
/// The server and the commands overwrite it in place, which works on a full disk and keeps the owner.
package struct BackupStatus: Codable, Equatable, Sendable {
    /// A tested backup that would survive the data's disk.
    package struct Copy: Codable, Equatable, Sendable {
        package let content: BackupContent
        /// When the backup began, and when the copy was last tested, in Unix time.
        package let time: Int64
        package let testedAt: Int64
        /// Its absolute path, or "-" for a pipe.
        package let file: String
        /// As those of kmsd's own folder, but beside the copy.
        package var unrelatedFiles: [String] = []
        package var oldKeyFiles: [String] = []

        package init(_ content: BackupContent, time: Int64, testedAt: Int64, file: String) {
            self.content = content
            self.time = time
            self.testedAt = testedAt
            self.file = file
        }
    }

    /// A folder of `kmsd backup --copy-to`.
    private struct Target: Codable, Equatable, Sendable {
        var lastAttempt: Int64
        var hasWorked: Bool = false
        var hasFailed: Bool = false
    }

    /// When the newest accepted backup began, in Unix time; 0 if there is none.
    package var lastSuccess: Int64 = 0
    package var hasFailed: Bool = false
    /// Whether the check of the latest backup has found damage.
    package var isDamaged: Bool = false
    package var copy: Copy?
    private var targets: [String: Target] = [:]
    /// The first few backups that the live data does not continue.
    package var unrelatedFiles: [String] = []
    /// The first few backups and replaced data directories that an earlier master key opens.
    package var oldKeyFiles: [String] = []

    package static var maxFiles: Int { 5 }
    private static var blockSize: Int { 4_096 }

    /// The folders into which the last copy has failed.
    package var failedCopies: [String] { targets.filter(\.value.hasFailed).keys.sorted() }

    package mutating func recordFailure(ofCopyTo folder: String, at now: Int64) {
        let hasWorked = targets[folder]?.hasWorked ?? false
        targets = targets.filter { $0.value.hasWorked }
        targets[folder] = Target(lastAttempt: now, hasWorked: hasWorked, hasFailed: true)
    }

    /// A success ends another folder's failure only if that folder has never worked, or was given up 36 hours ago.
    ///
    /// - Parameter folder: where `--copy-to` has just written. A test alone does not show that the next copy will work.
    package mutating func record(_ new: Copy, copiedTo folder: String? = nil) {
        copy = new
        targets = targets.filter { $0.value.hasWorked && $0.value.lastAttempt > new.testedAt - 36 * 3_600 }
        if let folder { targets[folder] = Target(lastAttempt: new.testedAt, hasWorked: true) }
    }

    /// The copy, unless the data was put back or its master key was replaced since.
    package func copy(continuedBy db: Database) throws -> Copy? {
        guard let copy, try copy.content.masterKeyID == DataStore.masterKeyID(in: db) else { return nil }
        return try copy.content.relation(to: db) == .diverged ? nil : copy
    }

    static func path(in directory: DataDirectory) -> String { directory.path + "/backup.status" }

    /// A missing or unreadable file proves nothing.
    package static func current(in directory: DataDirectory) -> BackupStatus {
        let descriptor = open(path(in: directory), O_RDONLY | O_CLOEXEC | O_NOFOLLOW | O_NONBLOCK)
        guard let lock = FileLock(descriptor: descriptor) else { return BackupStatus() }
        _ = lock.take(waiting: true, isShared: true)
        return lock.holding { read(descriptor) }
    }

    /// - Throws: `StartError` if the change cannot be stored. The file then claims nothing.
    package static func update(in directory: DataDirectory, _ change: (inout BackupStatus) -> Void) throws {
        let descriptor = FileOwner.open(path(in: directory), O_RDWR | O_NOFOLLOW | O_NONBLOCK)
        guard let lock = FileLock(descriptor: descriptor) else {
            throw StartError(cannot: "write \(path(in: directory))", errno)
        }
        _ = lock.take(waiting: true)
        defer { lock.release() }
        let old = read(descriptor)
        var new = old
        change(&new)
        guard new != old || lseek(descriptor, 0, SEEK_END) < blockSize else { return }
        var bytes = Array(try JSONEncoder().encode(new))
        bytes += repeatElement(UInt8(ascii: " "), count: blockSize - bytes.count % blockSize)
        guard lseek(descriptor, 0, SEEK_SET) == 0, writeAll(bytes, to: descriptor),
            ftruncate(descriptor, bytes.count) == 0, fsync(descriptor) == 0
        else {
            let failure = StartError(cannot: "write \(path(in: directory))", errno)
            ftruncate(descriptor, 0)
            throw failure
        }
    }

    private static func read(_ descriptor: CInt) -> BackupStatus {
        var bytes = [UInt8](repeating: 0, count: 16 * blockSize)
        let count = max(pread(descriptor, &bytes, bytes.count, 0), 0)
        return (try? JSONDecoder().decode(BackupStatus.self, from: Data(bytes.prefix(count)))) ?? BackupStatus()
    }
}
