// SPDX-License-Identifier: Apache-2.0
import KMSModel

/// What kmsd knows of its backups.
package struct LastBackup: Codable, Sendable {
    /// When the last successful one began. It has the keys that were created before that second.
    package let startedAt: Timestamp?
    /// True if the latest attempt has failed, and else nil.
    private let failed: Bool?

    private enum CodingKeys: String, CodingKey {
        case startedAt = "started_at"
        case failed
    }

    /// A nightly backup has a new key within this time.
    private static var graceSeconds: Int64 { 36 * 3_600 }

    package init(startedAt: Timestamp?, hasFailed: Bool) {
        self.startedAt = startedAt
        failed = hasFailed ? true : nil
    }

    /// - Parameter keys: each key's name, and when it was created.
    package func findings(for keys: [(name: String, createdAt: Int64)], at now: Int64) -> [Finding] {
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
