// SPDX-License-Identifier: Apache-2.0
import CommandSupport
import KMSAdmin
import KMSFleet

extension KeyManager {
    /// Names the places that a revocation does not reach: the servers' second KMSs, and the last backup.
    ///
    /// - Parameters:
    ///   - access: what still works there.
    ///   - step: what ends that in a fallback.
    func noteRemaining(_ access: String, for servers: [FleetTable.Server], step: String) {
        let nodes = (try? liveNodes()) ?? []
        for endpoint in servers.flatMap({ $0.second_kms ?? [] }).map(\.endpoint).unique where !nodes.contains(endpoint)
        {
            Output.note(
                "warning: \(access) at \(endpoint). If that is a standby kmsd, refresh or stop it. If it is a fallback, \(step)"
            )
        }
        noteThatRestoreUndoesThis()
    }

    /// For each command that takes access away. It is silent if the KMS knows of no backup.
    func noteThatRestoreUndoesThis() {
        do {
            guard let backup = try lastBackup(), backup.startedAt != nil else { return }
            Output.noteOnce("a restore would undo this, so run \(backup.instruction)")
        } catch {
            // The change may have ended this command's own session.
            Output.noteOnce("a restore would undo this, so take a new backup")
        }
    }
}
