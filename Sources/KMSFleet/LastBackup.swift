// SPDX-License-Identifier: Apache-2.0
import KMSModel

/// What kmsd knows of its backups.
package struct LastBackup: Codable, Sendable {
    /// When the last successful one began. It has the keys that were created before that second.
    package let startedAt: Timestamp?
    /// True if the latest attempt has failed, and else nil.
    private let failed: Bool?

    /// The files of its data directory that kmsd has started with, and that are gone.
    private let lostFiles: [String]?
    /// What `findings` says about the account's keys, for the console.
    package var problems: [Finding]?

    private enum CodingKeys: String, CodingKey {
        case startedAt = "started_at"
        case lostFiles = "lost_files"
        case failed, problems
    }

    /// A nightly backup has a new key within this time.
    private static var graceSeconds: Int64 { 36 * 3_600 }

    package init(startedAt: Timestamp?, hasFailed: Bool, lostFiles: [String] = []) {
        self.lostFiles = lostFiles.isEmpty ? nil : lostFiles
        self.startedAt = startedAt
        failed = hasFailed ? true : nil
    }

    /// - Parameter keys: each key's name, and when it was created.
    package func findings(for keys: [(name: String, createdAt: Int64)], at now: Int64) -> [Finding] {
        let losses = (lostFiles ?? []).map { file in
            Finding(
                .restart, .failure, "kmsd would not start again, because its data directory has lost \(file)",
                remedy: file == "master.key"
                    ? "On kmsd's machine, put your copy back: `install -o kmsd -m 0600 COPY /var/lib/kmsd/data/master.key`."
                    : "Restore the last backup, as backup.md says.")
        }
        return losses + coverage(of: keys, at: now)
    }

    private func coverage(of keys: [(name: String, createdAt: Int64)], at now: Int64) -> [Finding] {
        guard failed != true else {
            let remedy = "On kmsd's machine, run `systemctl start kmsd-backup`. Its journal has the cause."
            return [Finding(.backup, .failure, "the last backup has failed", remedy: remedy)]
        }
        let missing = keys.filter { $0.createdAt >= startedAt?.seconds ?? .min }
        guard !missing.isEmpty else {
            guard let startedAt else { return [Finding(.backup, .ok, "there is no key yet")] }
            return [Finding(.backup, .ok, "the backup of \(startedAt.rfc3339) has every key")]
        }
        return missing.map { key in
            Finding(
                .backup, key.createdAt < now - Self.graceSeconds ? .failure : .warning, of: key.name,
                "no backup has the key",
                remedy: "On kmsd's machine, run `systemctl start kmsd-backup`, and keep its timer enabled.")
        }
    }
}
