// SPDX-License-Identifier: Apache-2.0
import KMSModel

/// What a KMS knows of its backups, and kmsd of its next start.
package struct LastBackup: Codable, Sendable {
    /// When the last successful one began. It has the keys that were created before that second.
    package let startedAt: Timestamp?
    /// True if the latest attempt has failed, and else nil.
    let failed: Bool?

    /// The files of its data directory that kmsd has started with, and that are gone or overwritten.
    let lostFiles: [String]?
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
    /// True if no backup is known that would survive the disk with kmsd's data, and else nil.
    package var isOnDataDisk: Bool?
    /// Whether the KMS is a cluster.
    package var isSnapshot: Bool = false

    /// How to take the next backup.
    package var instruction: String {
        if isSnapshot { return "`systemctl start kms-snapshot` on the machine that takes the snapshots" }
        return "`kmsd backup` on kmsd's machine"
    }

    package static var untestedMasterKey: String {
        "no backup has been tested with your copy of the current master key"
    }

    /// How to prove that a backup can be restored.
    package var testInstruction: String {
        "Copy the master key off kmsd's machine. Run \(instruction), and then `kmsd test-backup --master-key-file COPY`."
    }

    private enum CodingKeys: String, CodingKey {
        case startedAt = "started_at"
        case lostFiles = "lost_files"
        case hasInvalidSettings = "invalid_settings"
        case lostNames = "lost_names"
        case isStandby = "standby"
        case isForwardingStalled = "audit_forward_stalled"
        case allFindings = "findings"
        case hasUntestedMasterKey = "untested_master_key"
        case untestedSince = "untested_since"
        case isOnDataDisk = "on_data_disk"
        case failed
    }

    package init(startedAt: Timestamp?, hasFailed: Bool, lostFiles: [String] = []) {
        self.lostFiles = lostFiles.isEmpty ? nil : lostFiles
        self.startedAt = startedAt
        failed = hasFailed ? true : nil
    }
}
