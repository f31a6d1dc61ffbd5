// SPDX-License-Identifier: Apache-2.0
internal import KMSBackend
internal import KMSModel
internal import OpenSSLCrypto

extension KeyDescription {
    /// A private key as far as its key reference describes it. Returns nil if the public key is unreadable.
    init?(signingKey id: KeyID, name: String, publicKey: [UInt8], in context: LibraryContext) {
        guard let kind = try? PublicKey(subjectPublicKeyInfo: publicKey, in: context).kind() else { return nil }
        self.init(id: id, name: name, type: kind.objectType, operations: [.sign])
        self.publicKey = publicKey
        bits = kind.bits
        curve = kind.curve
        isManageable = false
    }
}
