// SPDX-License-Identifier: Apache-2.0
internal import CPKCS11
internal import KMSBackend

extension Token {
    /// The cache keeps a key for some seconds after its creation, although another process may have deleted it.
    private func stillExists(_ key: Object) -> Bool {
        do throws(BackendError) {
            let description = try backend.describe(key.keyID, deadline: deadline())
            if description.isPublicOnly { refresh(description) }
            return !description.isPublicOnly
        } catch {
            if error.kind == .notFound { store.remove(key.keyID) }
            return error.kind != .notFound
        }
    }

    /// Refuses an ID that another private or secret key has. Data and certificates are bound to IDs, so a second key
    /// would decrypt to wrong plaintext, or sign for the wrong certificate.
    ///
    /// - Parameters:
    ///   - original: the key that gets the ID, or whose copy does.
    ///   - publicKey: returns the public key of a private key. NSS and p11tool import a key pair again to replace it.
    func requireFreeID(
        _ id: [UInt8]?, for original: Object? = nil, publicKey: () throws(CKError) -> [UInt8]? = { nil }
    ) throws(CKError) {
        guard let id, !id.isEmpty else { return }
        let holders: [Object]
        do throws(BackendError) {
            holders = try store.keys(withID: id, login: login).filter(stillExists)
        } catch {
            throw report(error, "checking that the new CKA_ID is free", .search, nil)
        }
        guard let holder = holders.first else { return }
        let own = original.map { backend.identity(of: $0.keyID) }
        if holders.contains(where: { backend.identity(of: $0.keyID) == own }) { return }
        let info = if let original { original.publicKeyInfo } else { try publicKey() }
        if info != nil, holders.contains(where: { $0.publicKeyInfo == info }) { return }
        throw CKError(CKR_ATTRIBUTE_VALUE_INVALID, "the key \"\(holder.title)\" already has this CKA_ID")
            .advising("Choose another ID, or delete that key first.")
    }
}
