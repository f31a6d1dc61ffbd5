// SPDX-License-Identifier: Apache-2.0
internal import GRDB
internal import Glibc
package import KMSModel
package import KMSStore
internal import KMSSupport

/// Decides when a server backs itself up: daily, and soon after a new key or a revocation.
package struct BackupSchedule: Sendable {
    /// What makes a new backup necessary.
    private struct Content: Equatable {
        let newestObject: String?
        let lastRevocation: Int64
        let masterKeyID: [UInt8]?

        init(_ db: Database) throws {
            newestObject = try String.fetchOne(db, sql: "SELECT kid FROM sobject ORDER BY rowid DESC LIMIT 1")
            lastRevocation = try Revocations.lastSequence(in: db)
            masterKeyID = try SettingStore.value(.masterKeyID, in: db)
        }
    }

    private let directory: DataDirectory
    /// The newest backup that was read; nil content if that failed.
    private var known: (file: String, time: Int64, content: Content?)?

    package init(of directory: DataDirectory) { self.directory = directory }

    /// How long to wait after an attempt. Backups take a hundredth of the time, unless a new key would wait too long.
    package static func pause(after duration: Duration, hasFailed: Bool = false) -> Duration {
        min(max(duration * 100, .seconds(hasFailed ? 60 : 10)), .seconds(300))
    }

    /// Writes a backup if one is due.
    ///
    /// - Returns: its path.
    package mutating func run(at now: Timestamp = .now, onPrune: (String) -> Void = { _ in }) throws -> String? {
        try isDue(at: now) ? Backup(of: directory).run(onPrune: onPrune).file : nil
    }

    private mutating func isDue(at now: Timestamp) throws -> Bool {
        guard let file = try? OldBackups.newest(in: directory.backups.path) else { return true }
        if known?.file != file {
            known = (
                file, BackupLineage.Origin(of: file)?.time ?? 0,
                try? KMSDatabase.openForReading(file).read(Content.init)
            )
        }
        guard let known, (now.seconds - 86_400...now.seconds).contains(known.time) else { return true }
        return try KMSDatabase.openForReading(directory.databaseFile).read(Content.init) != known.content
    }

    /// Backs up the data of an earlier release, which that release could not open after its upgrade.
    package func runBeforeUpgrade() throws -> String? {
        // The start itself reports a database that cannot be read.
        let isCurrent = try? KMSDatabase.openForReading(directory.databaseFile).read(
            Migrations.all.hasCompletedMigrations)
        return isCurrent == false ? try Backup(of: directory).run().file : nil
    }
}
