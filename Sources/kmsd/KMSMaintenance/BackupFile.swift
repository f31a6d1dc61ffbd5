// SPDX-License-Identifier: Apache-2.0
internal import FoundationEssentials
internal import GRDB
internal import KMSModel
internal import KMSStore
internal import KMSSupport

/// What a backup says about itself. Nothing here is authenticated before `isAuthentic` has said so.
struct BackupFile: Sendable {
    struct Manifest: Codable, Sendable {
        /// The version of the manifest's format.
        var version: Int = 1
        let kmsd: String
        /// When it began. RFC 3339, UTC.
        let time: String
        /// Nil if the backup was written without the master key, or by an earlier release.
        var verdict: BackupVerdict?
    }

    let path: String
    /// In Unix time. It only labels the backup, because the clock may have been wrong.
    let time: Int64
    let verdict: BackupVerdict?
    let content: BackupContent

    /// Returns nil unless the file is a readable backup.
    init?(_ path: String) {
        // SQLite would wait for a pipe's writer, and cannot commit a transaction that has met a damaged page.
        guard FileStamp(of: path)?.size ?? 0 > 0,
            let (text, content) = try? KMSDatabase.openForReading(path).unsafeRead({ db in
                (try SettingStore.value(.backup, in: db) ?? [], try BackupContent(db))
            }),
            let manifest = try? JSONDecoder().decode(Manifest.self, from: Data(text)),
            let start = Timestamp(iso8601: manifest.time)
        else { return nil }
        self.path = path
        self.content = content
        time = start.seconds
        verdict = manifest.verdict
    }

    /// The backups of a folder, the longest history first, and the files that cannot be read.
    static func all(in folder: String, orNamed: Bool = false) throws(StartError) -> (
        backups: [BackupFile], unreadable: [String]
    ) {
        var backups: [BackupFile] = []
        var unreadable: [String] = []
        for path in try BackupFolder.files(in: folder, orNamed: orNamed) {
            if let backup = BackupFile(path) {
                backups.append(backup)
            } else if BackupFolder.isAutomatic(path), Path.isTaken(path) {
                unreadable.append(path)
            }
        }
        backups.sort { ($0.content.records, $0.time, $0.path) > ($1.content.records, $1.time, $1.path) }
        return (backups, unreadable)
    }

    /// Whether a database has come from this backup, and has lost none of its keys on the way.
    ///
    /// The keys are compared only where the audit log cannot tell. No transaction is open while this file is read.
    func isContinued(by later: some DatabaseReader) throws -> Bool {
        let (relation, damage) = try later.read { db in (try content.relation(to: db), AcceptedDamage(in: db)) }
        switch relation {
        case .diverged: return false
        case .continued where content.records > damage.lossesThrough: return true
        case .continued, .unknown: return try keys(missingIn: later) == 0
        }
    }

    /// How many of its keys a database neither has nor has deleted. Nil if they cannot be read.
    func keys(missingIn later: some DatabaseReader) throws -> Int? {
        let query =
            "SELECT kid FROM sobject NOT INDEXED WHERE iif(json_valid(attributes), \(DeletionSchedule.hasSecret), 1)"
        guard let kids = try? KMSDatabase.openForReading(path).read({ try String?.fetchAll($0, sql: query) }) else {
            return nil
        }
        return try later.read { db in
            try kids.compactMap(\.self).count { kid in
                try !Self.hasSecret(of: kid, in: db) && !Revocations.hasDeletion(of: kid, in: db)
            }
        }
    }

    func hasAny(of kids: [String]) -> Bool {
        guard !kids.isEmpty else { return false }
        let found = try? KMSDatabase.openForReading(path).read { db in
            try kids.contains { try Self.hasSecret(of: $0, in: db) }
        }
        return found == true
    }

    private static func hasSecret(of kid: String, in db: Database) throws -> Bool {
        let lookup = try db.cachedStatement(sql: "SELECT 1 FROM sobject WHERE kid = ? AND sealed_value IS NOT NULL")
        return try Int.fetchOne(lookup, arguments: [kid]) != nil
    }

    func isAuthentic(under key: BackupKey) throws -> Bool { try BackupMAC.isValid(in: path, key: key) }
}
