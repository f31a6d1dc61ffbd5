// SPDX-License-Identifier: Apache-2.0
internal import GRDB
internal import Glibc
package import KMSStore
internal import KMSSupport

/// The backup that the operator means. A folder stands for the end of its history.
package struct BackupChoice: Sendable {
    package let file: String
    /// A line for each other file that may have something which this one lacks.
    package private(set) var skipped: [String] = []

    /// The ends of the other histories in its folder.
    private(set) var otherEnds: [BackupFile] = []
    /// If the file is damaged, the last accepted backup before it.
    package private(set) var lastAccepted: String?

    /// - Parameter path: nil for kmsd's own folder.
    package init(_ path: String?, of directory: DataDirectory) throws {
        guard let path else {
            let folder = directory.backups
            _ = try folder.withTimeout { try BackupFolder.files(in: folder.path) }
            self = try Self(in: folder.path)
            return
        }
        guard path.isEmpty || access(path + "/.", F_OK) != 0 else {
            self = try Self(in: DataDirectory(path).path)
            return
        }
        file = path
    }

    private init(in folder: String) throws {
        let (backups, unreadable) = try BackupFile.all(in: folder, orNamed: true)
        let ends = Self.ends(of: backups)
        // Only the clock can choose among histories that have parted.
        guard var chosen = ends.max(by: { $0.time < $1.time }) else {
            guard let last = unreadable.last else {
                throw StartError(
                    "\(folder) has no automatic backup; run kmsd backup, with --copy-to for another folder, or specify a file",
                    .noInput)
            }
            // The restore says what is wrong with it.
            file = last
            return
        }
        if let foreign = ends.first(where: { !$0.content.isOfSameKMS(as: chosen.content) }) {
            throw StartError(
                "\(folder) has the backups of more than one KMS; specify a file, such as \(foreign.path) or \(chosen.path), or "
                    + "move those of the other KMS elsewhere", .usage)
        }
        if let later = unreadable.last(where: { BackupFolder.time(inName: $0)?.seconds ?? 0 > chosen.time }) {
            throw StartError(
                "\(later) seems to be the latest backup, but cannot be read; use another copy of it, or specify the "
                    + "one before it, \(chosen.path)", .data)
        }
        skipped = unreadable.map { "\($0), which cannot be read" }
        otherEnds = ends.filter { $0.path != chosen.path }
        for other in otherEnds {
            let count = try? other.keys(missingIn: KMSDatabase.openForReading(chosen.path))
            let keys = count.map { "; keys that only it has: \($0)" } ?? ""
            skipped.append("\(other.path), which is of another history\(keys)")
        }
        if chosen.verdict?.isAccepted == false, let earlier = Self.lastAccepted(before: chosen, among: backups) {
            lastAccepted = earlier.path
            if Self.hasEachKey(earlier, of: chosen) {
                skipped.append("\(chosen.path), which is damaged, and has no further key")
                chosen = earlier
            }
        }
        file = chosen.path
    }

    /// The backups that no other one continues.
    private static func ends(of backups: [BackupFile]) -> [BackupFile] {
        var ends: [(file: BackupFile, database: DatabaseQueue)] = []
        for backup in backups where !ends.contains(where: { (try? backup.isContinued(by: $0.database)) == true }) {
            if let database = try? KMSDatabase.openForReading(backup.path) { ends.append((backup, database)) }
        }
        return ends.map(\.file)
    }

    private static func lastAccepted(before damaged: BackupFile, among backups: [BackupFile]) -> BackupFile? {
        guard let later = try? KMSDatabase.openForReading(damaged.path) else { return nil }
        return backups.first { $0.verdict?.isAccepted != false && (try? later.read($0.content.relation)) != .diverged }
    }

    private static func hasEachKey(_ earlier: BackupFile, of damaged: BackupFile) -> Bool {
        // The positions can be read when the objects cannot.
        if damaged.content.newestObject != nil, !earlier.content.lacksObject(of: damaged.content) { return true }
        return (try? damaged.keys(missingIn: KMSDatabase.openForReading(earlier.path))) == 0
    }
}
