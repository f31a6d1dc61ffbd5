// SPDX-License-Identifier: Apache-2.0
import KMSModel

/// Judges what a KMS says about itself.
package enum KMSRules {
    package typealias Key = (name: String, createdAt: Int64)

    /// A nightly snapshot has a new key within this time, and an operator has tested a new master key.
    private static var graceSeconds: Int64 { 36 * 3_600 }

    package static func findings(_ state: LastBackup, keys: [Key], at now: Int64) -> [Finding] {
        guard state.isStandby == true else {
            return nextStart(state) + provenBackup(state, keys: keys, at: now) + forwarding(state)
        }
        return nextStart(state) + [
            Finding(
                .standbyResponds, "the kmsd that responds is a standby, which accepts no changes",
                remedy: "Start the primary. If this is the primary, remove its setting standby, and restart it."),
            .unknown(.backup, "a standby does not know the primary's backups"),
        ]
    }

    private static func forwarding(_ state: LastBackup) -> [Finding] {
        guard state.isForwardingStalled == true else { return [] }
        let remedy = "Fix the target of kmsd's setting audit.forward. kmsd's journal has the cause."
        return [Finding(.auditNotForwarded, "kmsd cannot forward its audit log", remedy: remedy)]
    }

    private static func nextStart(_ state: LastBackup) -> [Finding] {
        var found = (state.lostFiles ?? []).map { file in
            Finding(
                .kmsdStartFails, "kmsd would not start again, because its data directory has lost \(file)",
                remedy: file == "master.key"
                    ? "On kmsd's machine, put your copy back: `install -o kmsd -m 0600 COPY $(readlink -m /var/lib/kmsd/data/master.key)`."
                    : "Restore the last backup, as backup.md says.")
        }
        if state.hasInvalidSettings == true {
            found.append(
                Finding(
                    .kmsdStartFails,
                    "kmsd would not start again, because its settings are invalid, or its TLS files unusable",
                    remedy: "On kmsd's machine, fix the error that `runuser -u kmsd -- kmsd serve --check` prints."))
        }
        for name in state.lostNames ?? [] {
            found.append(
                Finding(
                    .kmsdLosesName, of: name, "kmsd's TLS certificate would lose this name at kmsd's next start",
                    remedy:
                        "Add the name to tls.names, or to the certificate in tls.certificate. If no client uses the name, restart kmsd."
                ))
        }
        return found
    }

    private static func provenBackup(_ state: LastBackup, keys: [Key], at now: Int64) -> [Finding] {
        let found = backup(state, keys: keys, at: now)
        let problems = found.filter { $0.level != .ok }
        if state.hasUntestedMasterKey == true {
            let isOverdue = state.untestedSince.map { $0.seconds < now - graceSeconds } ?? false
            let kind: FindingKind = isOverdue ? .masterKeyOverdue : .masterKeyUntested
            return [Finding(kind, LastBackup.untestedMasterKey, remedy: state.testInstruction)] + problems
        }
        guard state.isOnDataDisk == true else { return found }
        let remedy = """
            Copy its backups (normally /var/lib/kmsd-backup) to another disk or machine regularly, and test that copy: \
            `kmsd test-backup --master-key-file KEY-COPY FOLDER`.
            """
        return [Finding(.backupOnDataDisk, "no backup is known that would survive kmsd's disk", remedy: remedy)]
            + problems
    }

    private static func backup(_ state: LastBackup, keys: [Key], at now: Int64) -> [Finding] {
        guard state.failed != true else {
            let remedy =
                "Run \(state.instruction). \(state.isSnapshot ? "The unit's" : "kmsd's") journal has the cause."
            return [Finding(.backupFailed, "the last backup has failed", remedy: remedy)]
        }
        var missing = keys
        if let start = state.startedAt {
            missing = keys.filter { $0.createdAt >= start.seconds }
            if missing.isEmpty { return [.ok(.backup, "the backup of \(start.rfc3339) has every key")] }
        }
        if missing.isEmpty { return [.ok(.backup, "there is no key yet")] }
        return missing.map { key in
            Finding(
                key.createdAt < now - graceSeconds ? .backupMissing : .backupPending, of: key.name,
                "the key has not been backed up, nor has any newer key",
                remedy: state.isSnapshot
                    ? "Run \(state.instruction), and keep the unit's timer enabled."
                    : "kmsd backs up within five minutes. To do that now, run \(state.instruction).")
        }
    }
}
