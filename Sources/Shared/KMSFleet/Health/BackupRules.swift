// SPDX-License-Identifier: Apache-2.0
import KMSModel
import KMSSupport

/// Judges whether the keys of a KMS would survive the loss of its machine.
package struct BackupRules {
    private let state: LastBackup
    private let now: Int64

    /// A nightly job has run within this time, and an operator has tested a new master key.
    private static var graceSeconds: Int64 { 36 * 3_600 }
    private static var keyTest: String { "`kmsd test-backup --master-key-file COPY`" }

    package init(_ state: LastBackup, at now: Int64) {
        self.state = state
        self.now = now
    }

    func findings(_ keys: [KMSRules.Key]) -> [Finding] {
        let problems = masterKey + writing + copy + missing(keys) + newerRevocation + keptFiles
        guard problems.isEmpty else { return problems }
        guard let start = state.startedAt else { return [.ok(.backup, "there is no key yet")] }
        return [.ok(.backup, "the \(state.isSnapshot ? "backup" : "tested copy") of \(start.rfc3339) has every key")]
    }

    /// Why no tested backup is known to bring back one key. Other keys' problems do not matter here.
    package func doubt(about key: KMSRules.Key) -> Finding? {
        (masterKey + copy).first ?? (state.lacks(key) ? missingKey(key) : nil)
    }

    private func isOverdue(_ time: Int64?) -> Bool { time.map { $0 < now - Self.graceSeconds } ?? false }

    private var masterKey: [Finding] {
        let remedy = "Copy the master key off kmsd's machine, and run \(Self.keyTest) there."
        if state.hasUntestedMasterKey == true {
            let kind: FindingKind = isOverdue(state.untestedSince?.seconds) ? .masterKeyOverdue : .masterKeyUntested
            return [Finding(kind, "no backup has been tested with your copy of the current master key", remedy: remedy)]
        }
        guard state.hasMasterKeyOnDataDisk == true else { return [] }
        return [
            Finding(.masterKeyOnDataDisk, "no copy of the master key is known to survive kmsd's disk", remedy: remedy)
        ]
    }

    private var writing: [Finding] {
        var found: [Finding] = []
        if state.isUnresponsive == true {
            let remedy = "Repair its disk, or run `umount -l`. kmsd serves meanwhile, but writes no backup."
            found.append(Finding(.backupFailed, "kmsd's backup folder does not respond", remedy: remedy))
        } else if state.failed == true {
            let remedy =
                state.isSnapshot
                ? "Run \(state.instruction). The unit's journal has the cause."
                : "Run `kmsd backup` on kmsd's machine. kmsd's journal has the cause."
            found.append(Finding(.backupFailed, "the last backup has failed", remedy: remedy))
        }
        if state.isDamaged == true {
            let remedy = "Run `kmsd backup` on kmsd's machine, which names the damage and its remedy."
            found.append(Finding(.backupDamaged, "kmsd's data is damaged, and so is its latest backup", remedy: remedy))
        }
        return found
    }

    private var copy: [Finding] {
        let remedy = "Run \(state.instruction), and schedule that as backup.md says."
        if let folders = state.failedCopies {
            return folders.map { folder in
                Finding(
                    .backupFailed, of: folder, "the last copy of the backups has failed",
                    remedy: "Run `kmsd backup --copy-to \(folder.shellWord)` on kmsd's machine, which names the cause.")
            }
        }
        if state.isOnDataDisk == true {
            return [Finding(.backupOnDataDisk, "no tested backup would survive kmsd's disk", remedy: remedy)]
        }
        // A time far in the future would vouch for ever.
        guard let test = state.testedAt, isOverdue(test.seconds) || test.seconds > now + Self.graceSeconds else {
            return []
        }
        return [Finding(.backupPending, "the copy of the backups was last tested at \(test.rfc3339)", remedy: remedy)]
    }

    /// Without any copy, that finding speaks for the new keys.
    private func missing(_ keys: [KMSRules.Key]) -> [Finding] {
        keys.filter { state.lacks($0) && (state.isOnDataDisk != true || isOverdue($0.createdAt)) }.map(missingKey)
    }

    private func missingKey(_ key: KMSRules.Key) -> Finding {
        Finding(
            isOverdue(key.createdAt) ? .backupMissing : .backupPending, of: key.name,
            "no \(state.isSnapshot ? "backup" : "tested copy of the backups") has this key, or any newer one",
            remedy: catchUp)
    }

    private var newerRevocation: [Finding] {
        guard let time = state.revokedAt else { return [] }
        let detail = "no tested copy of the backups has the latest revocations and deletions"
        return [Finding(isOverdue(time.seconds) ? .backupMissing : .backupPending, detail, remedy: catchUp)]
    }

    private var catchUp: String { "Run \(state.instruction), unless its timer does that soon." }

    private var keptFiles: [Finding] {
        let fetch = "Fetch the keys that you need, as backup.md says, and then delete it."
        return (state.unrelatedFiles ?? []).map {
            Finding(
                .backupKept, of: $0,
                "kmsd keeps this backup, because it is unreadable, or the live data does not continue it",
                remedy: fetch)
        }
            + (state.oldKeyFiles ?? []).map {
                Finding(.backupKept, of: $0, "an old master key still opens this", remedy: fetch)
            }
    }
}
