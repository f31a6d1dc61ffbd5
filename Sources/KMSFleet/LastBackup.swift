// SPDX-License-Identifier: Apache-2.0
import KMSModel

/// What kmsd knows of its backups.
package struct LastBackup: Codable, Sendable {
    /// When the last successful one began. It has the keys that were created before that second.
    package let startedAt: Timestamp?
    /// True if the latest attempt has failed, and else nil.
    private let failed: Bool?

    /// The files of its data directory that kmsd has started with, and that are gone or overwritten.
    private let lostFiles: [String]?
    /// True if kmsd's next start would refuse its settings, and else nil.
    package var hasInvalidSettings: Bool?
    /// True if an app has reached a standby, and else nil.
    package var isStandby: Bool?
    /// What `findings` says about the keys of a user.
    package var allFindings: [Finding]?

    private enum CodingKeys: String, CodingKey {
        case startedAt = "started_at"
        case lostFiles = "lost_files"
        case hasInvalidSettings = "invalid_settings"
        case isStandby = "standby"
        case allFindings = "findings"
        case failed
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
        var found = (lostFiles ?? []).map { file in
            Finding(
                .restart, .failure, "kmsd would not start again, because its data directory has lost \(file)",
                remedy: file == "master.key"
                    ? "On kmsd's machine, put your copy back: `install -o kmsd -m 0600 COPY /var/lib/kmsd/data/master.key`."
                    : "Restore the last backup, as backup.md says.")
        }
        if hasInvalidSettings == true {
            found.append(
                Finding(
                    .restart, .failure, "kmsd would not start again, because its settings are invalid",
                    remedy: "On kmsd's machine, fix the error that `kmsd serve --check` prints."))
        }
        guard isStandby == true else { return found + coverage(of: keys, at: now) }
        return found + [
            Finding(
                .renewal, .failure, "the kmsd that responds is a standby, which accepts no changes",
                remedy: "Start the primary. If this is the primary, remove its setting standby, and restart it."),
            Finding(.backup, .unknown, "a standby does not know the primary's backups"),
        ]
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
                "no backup has the key, or any newer one",
                remedy: "On kmsd's machine, run `systemctl start kmsd-backup`, and keep its timer enabled.")
        }
    }
}
