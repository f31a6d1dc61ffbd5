// SPDX-License-Identifier: Apache-2.0
internal import FoundationEssentials
internal import GRDB
internal import KMSModel
internal import KMSStore

/// Tells the earlier states of a KMS from backups that may have keys which this KMS lacks.
struct BackupLineage {
    /// What a backup file is of.
    struct Origin {
        /// In seconds since 1970.
        let time: Int64
        fileprivate let accounts: [String]

        /// Returns nil unless the file is a readable backup.
        init?(of path: String) {
            let found = try? KMSDatabase.openForReading(path).read { db in
                (manifest: try SettingStore.value(.backup, in: db), accounts: try AccountStore.ids(in: db))
            }
            guard let found, let text = found.manifest,
                let manifest = try? JSONDecoder().decode(Backup.Manifest.self, from: Data(text)),
                let start = Timestamp(iso8601: manifest.time)
            else { return nil }
            time = start.seconds
            accounts = found.accounts
        }
    }

    /// The time whose changes a restore has discarded.
    private struct Gap: Codable {
        let backup: Int64
        let restore: Int64
    }

    private let accounts: [String]
    private let gaps: [Gap]

    /// A standby is restored regularly.
    private static var maxGaps: Int { 1_000 }

    init(of db: Database) throws {
        accounts = try AccountStore.ids(in: db)
        gaps =
            try SettingStore.value(.restores, in: db).flatMap { try? JSONDecoder().decode([Gap].self, from: Data($0)) }
            ?? []
    }

    /// Whether the live KMS has come from that state, so that a new backup supersedes it.
    func includes(_ origin: Origin) -> Bool {
        origin.accounts.allSatisfy(accounts.contains)
            && !gaps.contains { $0.backup < origin.time && origin.time <= $0.restore }
    }

    static func recordRestore(ofBackupAt time: Timestamp?, in db: Database) throws {
        let gaps = try BackupLineage(of: db).gaps + [Gap(backup: time?.seconds ?? 0, restore: Timestamp.now.seconds)]
        try SettingStore.set(.restores, Array(try JSONEncoder().encode(Array(gaps.suffix(maxGaps)))), in: db)
    }
}
