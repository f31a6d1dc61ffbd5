// SPDX-License-Identifier: Apache-2.0
import KMSModel

/// What a KMS knows of its backups, and kmsd of its next start.
package struct LastBackup: Codable, Sendable {
    /// When the last one began that would survive the KMS's machine, and that kmsd has tested.
    package let startedAt: Timestamp?
    /// The IDs of the caller's keys that it lacks. A full list may leave some out. Without a list, the clock decides.
    package var newerKeys: [String]?
    /// The first revocation that it lacks.
    package var revokedAt: Timestamp?
    package var testedAt: Timestamp?
    /// True if the latest attempt has failed, and else nil. The other flags are like that, too.
    package var failed: Bool?
    /// kmsd's backup folder hangs.
    package var isUnresponsive: Bool?
    /// The check of kmsd's latest backup has found damage.
    package var isDamaged: Bool?
    /// The folders into which kmsd's last copy has failed.
    package var failedCopies: [String]?
    /// Some of the backups that kmsd keeps because its data does not continue them.
    package var unrelatedFiles: [String]?
    /// Some of kmsd's files that an earlier master key opens.
    package var oldKeyFiles: [String]?

    /// The files that kmsd has started with, and that are gone or overwritten.
    package var lostFiles: [String]?
    /// True if kmsd's next start would refuse its settings or TLS files, and else nil.
    package var hasInvalidSettings: Bool?
    /// The names in kmsd's TLS certificate that its next start would drop.
    package var lostNames: [String]?
    /// True if an app has reached a standby, and else nil.
    package var isStandby: Bool?
    /// True if kmsd cannot forward its audit log, and else nil.
    package var isForwardingStalled: Bool?
    /// What `KMSRules` says about the keys of a user.
    package var allFindings: [Finding]?

    /// True if no backup was tested with a copy of the master key that kmsd has now, and else nil.
    package var hasUntestedMasterKey: Bool?
    package var untestedSince: Timestamp?
    /// True if that copy is not known to survive kmsd's disk, and else nil.
    package var hasMasterKeyOnDataDisk: Bool?
    /// True if no backup is known that would survive the disk with kmsd's data, and else nil.
    package var isOnDataDisk: Bool?
    /// Whether the KMS is a cluster.
    package var isSnapshot: Bool = false
    /// For an app whose previous API key has a session.
    package var replacedKey: ReplacedKey?

    package struct ReplacedKey: Codable, Sendable {
        package let valid_until: Timestamp
        /// How long ago a session of that key was last used.
        package let idle_millis: Int

        package init(validUntil: Timestamp, idleMilliseconds: Int) {
            valid_until = validUntil
            idle_millis = idleMilliseconds
        }
    }

    package static var maxNewerKeys: Int { 1_000 }

    /// How to get a backup with the latest keys.
    package var instruction: String {
        if isSnapshot { return "`systemctl start kms-snapshot` on the machine that takes the snapshots" }
        return "`kmsd backup --copy-to FOLDER` on kmsd's machine"
    }

    /// Whether a key may be missing from that backup.
    package func lacks(_ key: KMSRules.Key) -> Bool {
        guard let startedAt else { return true }
        // Both times are whole seconds, so a key of the same second may be missing.
        guard let newerKeys else { return key.createdAt >= startedAt.seconds }
        return newerKeys.count >= Self.maxNewerKeys || newerKeys.contains(key.id)
    }

    private enum CodingKeys: String, CodingKey {
        case startedAt = "started_at"
        case lostFiles = "lost_files"
        case hasInvalidSettings = "invalid_settings"
        case lostNames = "lost_names"
        case isStandby = "standby"
        case replacedKey = "replaced_key"
        case isForwardingStalled = "audit_forward_stalled"
        case allFindings = "findings"
        case hasUntestedMasterKey = "untested_master_key"
        case untestedSince = "untested_since"
        case isOnDataDisk = "on_data_disk"
        case hasMasterKeyOnDataDisk = "master_key_on_data_disk"
        case newerKeys = "newer_keys"
        case revokedAt = "newer_revocation_at"
        case testedAt = "tested_at"
        case isUnresponsive = "unresponsive"
        case isDamaged = "damaged"
        case failedCopies = "failed_copies"
        case unrelatedFiles = "unrelated_files"
        case oldKeyFiles = "old_key_files"
        case failed
    }

    package init(startedAt: Timestamp?, hasFailed: Bool, lostFiles: [String] = []) {
        self.lostFiles = lostFiles.isEmpty ? nil : lostFiles
        self.startedAt = startedAt
        failed = hasFailed ? true : nil
    }
}
