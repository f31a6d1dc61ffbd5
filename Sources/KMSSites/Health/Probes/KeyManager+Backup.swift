// SPDX-License-Identifier: Apache-2.0
import FortanixAPI
import KMSAdmin
import KMSFleet
import KMSModel

extension KeyManager {
    /// Whether a backup has every key that this credential sees.
    ///
    /// - Parameter objects: the listing, if the caller has it.
    func backupFindings(_ objects: [Sobject]? = nil) throws -> [Finding] {
        guard let backup = try lastBackup() else {
            return [.unknown(.backup, "kmsctl cannot see whether this KMS has a backup")]
        }
        let now = Timestamp.now.seconds
        // For a user, kmsd has judged the keys, which saves their listing.
        if let judged = backup.allFindings { return judged }
        let keys = try (objects ?? inventory()).filter { $0.objType != .certificate && $0.objType != .opaque }
        return KMSRules.findings(backup, keys: keys.map { (name(of: $0), $0.createdAt?.seconds ?? now) }, at: now)
    }
}
