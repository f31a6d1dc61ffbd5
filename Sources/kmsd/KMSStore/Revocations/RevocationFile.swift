// SPDX-License-Identifier: Apache-2.0
package import GRDB
internal import Glibc
internal import KMSSupport

/// The copy of `Revocations` beside the backups, which outlives the data directory. Lines are only appended.
package final class RevocationFile: Sendable {
    package let path: String
    private let directory: DataDirectory
    /// The last sequence number that the file is known to have; nil before it has been read.
    private let copied: Locked<Int64?> = Locked(nil)

    package init(of directory: DataDirectory, _ revocations: Revocations, in folder: String? = nil) {
        self.directory = directory
        path = "\(folder ?? directory.backups.path)/revocations-\(revocations.kmsID)"
    }

    package func lines() throws(StartError) -> [String] {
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

    /// Appends what the file lacks, and flushes it. One caller at a time may do this.
    package func update(from database: some DatabaseReader) throws {
        let known = Path.isTaken(path) ? copied.withLock { $0 } : nil
        var (new, last) = try database.read { db in
            (try Revocations.lines(after: known ?? 0, in: db), try Revocations.lastSequence(in: db))
        }
        if known == nil, !new.isEmpty {
            let present = Set(try lines())
            new.removeAll { present.contains($0) }
        }
        if !new.isEmpty { try append(new) }
        copied.withLock { $0 = last }
    }

    private func append(_ lines: [String]) throws(StartError) {
        try directory.backups.make()
        let descriptor = FileOwner.open(path, O_WRONLY | O_APPEND | O_NOFOLLOW | O_NONBLOCK)
        guard descriptor >= 0 else { throw StartError(cannot: "write \(path)", errno) }
        defer { close(descriptor) }
        // The first line break ends a line that a crash has cut short.
        guard writeAll("\n\(lines.joined(separator: "\n"))\n".utf8, to: descriptor), fsync(descriptor) == 0 else {
            throw StartError(cannot: "write \(path)", errno)
        }
        try FileCheck.sync(Path.parent(of: path))
    }
}
