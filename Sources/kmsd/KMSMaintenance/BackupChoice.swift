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

    /// - Parameters:
    ///   - path: nil for kmsd's own folder.
    ///   - acceptsDamage: otherwise a damaged backup yields to an earlier one with all of its keys.
    package init(_ path: String?, of directory: DataDirectory, acceptsDamage: Bool = false) throws {
        guard let path else {
            let folder = directory.backups
            _ = try folder.withTimeout { try BackupFolder.files(in: folder.path) }
            self = try Self(in: folder.path, acceptsDamage: acceptsDamage)
            return
        }
        guard path.isEmpty || access(path + "/.", F_OK) != 0 else {
            self = try Self(in: DataDirectory(path).path, acceptsDamage: acceptsDamage)
            return
        }
        file = path
    }

    private init(in folder: String, acceptsDamage: Bool) throws {
        let (backups, unreadable) = try BackupFile.all(in: folder)
        let ends = Self.ends(of: backups)
        // Only the clock can choose among histories that have parted.
        guard var chosen = ends.max(by: { $0.time < $1.time }) else {
            guard let last = unreadable.last else {
                throw StartError("\(folder) has no automatic backup; run kmsd backup, or specify a file", .noInput)
            }
            // The restore says what is wrong with it.
            file = last
            return
        }
        if let later = unreadable.last(where: { BackupFolder.time(inName: $0)?.seconds ?? 0 > chosen.time }) {
            throw StartError(
                "\(later) seems to be the latest backup, but cannot be read; use another copy of it, or specify the "
                    + "one before it, \(chosen.path)", .data)
        }
        skipped = unreadable.map { "\($0), which cannot be read" }
        for other in ends where other.path != chosen.path {
            let count = try? other.keys(missingIn: KMSDatabase.openForReading(chosen.path))
            let keys = count.map { "; keys that only it has: \($0)" } ?? ""
            skipped.append("\(other.path), which is of another history\(keys)")
        }
        if !acceptsDamage, chosen.verdict?.isAccepted == false,
            let intact = Self.substitute(for: chosen, among: backups)
        {
            skipped.append("\(chosen.path), which is damaged, and has no further key")
            chosen = intact
        }
        file = chosen.path
    }

    /// The backups that no other one continues.
    static func ends(of backups: [BackupFile]) -> [BackupFile] {
        var ends: [(file: BackupFile, database: DatabaseQueue)] = []
        for backup in backups where !ends.contains(where: { (try? backup.isContinued(by: $0.database)) == true }) {
            if let database = try? KMSDatabase.openForReading(backup.path) { ends.append((backup, database)) }
        }
        return ends.map(\.file)
    }

    /// The last backup before a damaged one, if that has no further key.
    private static func substitute(for damaged: BackupFile, among backups: [BackupFile]) -> BackupFile? {
        guard let later = try? KMSDatabase.openForReading(damaged.path) else { return nil }
        let earlier = backups.first { backup in
            backup.verdict?.isAccepted != false && (try? later.read(backup.content.relation)) != .diverged
        }
        guard let earlier else { return nil }
        // The positions can be read when the objects cannot.
        if let newest = damaged.content.newestObject, newest <= earlier.content.position { return earlier }
        return (try? damaged.keys(missingIn: KMSDatabase.openForReading(earlier.path))) == 0 ? earlier : nil
    }
}
