// SPDX-License-Identifier: Apache-2.0
import FortanixAPI
import KMSAdmin
import KMSBackend
import KMSClient
import KMSFleet
import KMSModel
import KMSSupport

extension KeyManager {
    /// Whether a backup has every key that this credential sees, and what else the KMS says of itself.
    ///
    /// - Parameter objects: the listing, if the caller has it.
    /// - Parameter start: `Deadline.now` before the caller's handshakes with this machine's servers.
    package func backupFindings(_ objects: [Sobject]? = nil, handshakesSince start: UInt64? = nil) throws -> [Finding] {
        guard let backup = try lastBackup() else {
            let isCluster = (self as? OtherKMS)?.slot.group != nil
            let remedy = "Set up the snapshots of cluster.md, and run `kmsctl status` on the renewer."
            return [
                .unknown(.backup, "kmsctl cannot see whether this KMS has a backup", remedy: isCluster ? remedy : nil)
            ]
        }
        let now = Timestamp.now.seconds
        // For a user, kmsd has judged the keys, which saves their listing.
        if let judged = backup.allFindings { return judged }
        var dated: [KMSRules.Key] = []
        var undated: [Finding] = []
        for key in try objects ?? inventory() where key.objType != .certificate && key.objType != .opaque {
            guard let creation = key.createdAt else {
                undated.append(.unknown(.backup, of: name(of: key), "the KMS does not show when this key was created"))
                continue
            }
            dated.append((key.kid ?? "", name(of: key), creation.seconds))
        }
        return KMSRules.findings(backup, keys: dated, at: now) + undated
            + findings(about: backup.replacedKey, usedSince: start)
    }

    /// Only the KMS sees with which credential a server has signed.
    private func findings(about replaced: LastBackup.ReplacedKey?, usedSince start: UInt64?) -> [Finding] {
        // If kmsctl has the old key too, its login has said so.
        guard let replaced, let start, loginReport?.expiry == nil,
            replaced.idle_millis <= (Deadline.now - start) / 1_000_000
        else { return [] }
        return [
            Finding(
                .credentialNotLoaded,
                "a program still uses the replaced API key, which expires at \(replaced.valid_until.rfc3339)",
                remedy:
                    "Restart NGINX and each service, also on other machines with this API key. A reload can keep the old key."
            )
        ]
    }
}
