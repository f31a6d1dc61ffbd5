// SPDX-License-Identifier: Apache-2.0
internal import CPKCS11
internal import KMSBackend
internal import KMSSupport

/// Programs create and delete a key pair in several calls, but a KMS has one object. This remembers the earlier calls.
struct PairHistory: Sendable {
    /// The destroyed public keys that the KMS still has.
    var hidden: Set<CK_OBJECT_HANDLE> = []
    /// The public keys that went with their private keys. Each can be destroyed once.
    var orphans: Set<CK_OBJECT_HANDLE> = []
    /// The last private key that this process has created, and until when its ID or certificate may follow.
    var newest: (key: Object, isUnlabelled: Bool, until: Deadline)?
}

extension Token {
    var storesCertificates: Bool { store.overlay != nil || backend.administration?.storesCertificates != false }

    /// Undoes a creation whose next step has failed for lack of storage. A key with a label stays, as its user can find it.
    ///
    /// - Returns: a sentence for the log, or nothing.
    func abandonNewKey(publicKey: [UInt8]?) -> String {
        guard let new = pairs.withLock({ $0.newest }), !new.until.isOver,
            new.key.attributes.matches(CKA_PUBLIC_KEY_INFO, publicKey ?? [])
        else { return "" }
        pairs.withLock { $0.newest = nil }
        guard new.isUnlabelled, (try? backend.delete(new.key.keyID, deadline: deadline())) != nil else {
            return " The new key \(new.key.keyID) stays in the KMS."
        }
        store.remove(new.key.keyID)
        return " The new key was deleted."
    }
}
