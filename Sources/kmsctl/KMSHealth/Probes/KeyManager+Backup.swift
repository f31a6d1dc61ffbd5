// SPDX-License-Identifier: Apache-2.0
import FortanixAPI
import KMSAdmin
import KMSClient
import KMSFleet
import KMSModel

extension KeyManager {
    /// Whether a backup has every key that this credential sees.
    ///
    /// - Parameter objects: the listing, if the caller has it.
    package func backupFindings(_ objects: [Sobject]? = nil) throws -> [Finding] {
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
    }
}
