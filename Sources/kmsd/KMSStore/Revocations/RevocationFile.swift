// SPDX-License-Identifier: Apache-2.0
internal import GRDB
internal import Glibc
package import KMSSupport

/// The copy of `Revocations` beside the backups, which outlives the data directory.
package final class RevocationFile: Sendable {
    package let path: String
    private let directory: DataDirectory
    private let keys: StoreKeys
    /// The file as this process has left it, and its last sequence number. Nil before the first update, and after a failure.
    private let copied: Locked<(stamp: FileStamp?, sequence: Int64)?> = Locked(nil)
    /// The entries that only the file had at its last repair. The data is then older than the file.
    package let unapplied: Locked<[Revocations.Entry]> = Locked([])

    package init(of directory: DataDirectory, _ keys: StoreKeys, in folder: String? = nil) {
        self.directory = directory
        self.keys = keys
        path = "\(folder ?? directory.backups.path)/revocations-\(keys.revocations.kmsID)"
    }

    @Sendable package func lines() throws(StartError) -> [String] {
        do throws(GivenFile.Failure) {
            return try GivenFile(path: path, limit: 1 << 30).bytes.split(separator: UInt8(ascii: "\n"))
                .map { String(decoding: $0, as: UTF8.self) }
        } catch {
            guard error.code == ENOENT || error.code == ENOTDIR else {
                throw StartError("cannot read \(path): \(error.reason)", .inputOutput)
            }
            return []
        }
    }

    /// Appends the new lines. A file that is new to this process, or that something else has changed, is repaired.
    package func update() throws {
        let known = copied.withLock { $0.take() }
        let after = known?.stamp == FileStamp(of: path) ? known?.sequence : nil
        // After a wait for the backup folder, the caller's connections may be closed.
        let (stored, last) = try KMSDatabase.read(directory) { db in
            (try Revocations.lines(after: after ?? 0, in: db), try Revocations.lastSequence(in: db))
        }
        if after == nil {
            try repair(stored)
        } else if !stored.isEmpty {
            try append(stored)
        }
        let stamp = FileStamp(of: path)
        copied.withLock { $0 = (stamp, last) }
    }

    /// Leaves only the latest line of each subject: no fragment, and no secret under an earlier master key.
    private func repair(_ stored: [String]) throws {
        let present = Set(try lines())
        let others = present.subtracting(stored).compactMap(keys.revocations.entry)
        let later = try KMSDatabase.read(directory) { db in try keys.revocations.newer(others, than: db) }
        unapplied.withLock { $0 = later.filter { $0.sequence > Revocations.upgradeSequence } }
        let wanted =
            try stored.filter(keys.revocations.isAuthentic)
            + later.map { try keys.revocations.line(Revocations.resealed($0, by: keys.engine, from: []) ?? $0) }
        guard present != Set(wanted) else { return }
        try makeFolder()
        // A command may do this beside the server.
        try DataDirectory(Path.parent(of: path))
            .writeAtomically(Secret(Self.text(wanted)), to: path, overwrites: true, tag: String(newID().suffix(12)))
    }

    private func makeFolder() throws(StartError) {
        if Path.parent(of: path) == directory.backups.path { try directory.backups.make() }
    }

    private func append(_ lines: [String]) throws(StartError) {
        try makeFolder()
        let descriptor = FileOwner.open(path, O_WRONLY | O_APPEND | O_NOFOLLOW | O_NONBLOCK)
        guard descriptor >= 0 else { throw StartError(cannot: "write \(path)", errno) }
        defer { close(descriptor) }
        guard writeAll(Self.text(lines).utf8, to: descriptor), fsync(descriptor) == 0 else {
            throw StartError(cannot: "write \(path)", errno)
        }
        try FileCheck.sync(Path.parent(of: path))
    }

    private static func text(_ lines: [String]) -> String { lines.map { $0 + "\n" }.joined() }
}
