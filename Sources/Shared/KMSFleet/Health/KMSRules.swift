// SPDX-License-Identifier: Apache-2.0
import KMSModel
import KMSSupport

/// Judges what a KMS says about itself.
package enum KMSRules {
    package typealias Key = (id: String, name: String, createdAt: Int64)

    package static func findings(_ state: LastBackup, keys: [Key], at now: Int64) -> [Finding] {
        guard state.isStandby == true else {
            return nextStart(state) + BackupRules(state, at: now).findings(keys) + forwarding(state)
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
                .kmsdStartFails, "kmsd would not start again, because it has lost \(file)",
                remedy: file.hasSuffix(".sqlite")
                    ? "Restore the last backup, as backup.md says."
                    : "On kmsd's machine, put your copy back: `install -o kmsd -m 0600 COPY \(file.shellWord)`.")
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
}
