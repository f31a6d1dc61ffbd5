// SPDX-License-Identifier: Apache-2.0
internal import KMSBackend
internal import KMSSupport
internal import OpenSSLCrypto

/// The parsed public keys of a token. Parsing a key costs more than some operations with it.
final class PublicKeyCache: Sendable {
    private let keys: Locked<[KeyID: (info: [UInt8], key: PublicKey)]> = Locked([:])

    private static var maxKeys: Int { 256 }

    /// - Parameter info: the SubjectPublicKeyInfo. It is compared, because Transit reuses the ID of a deleted key.
    func key(_ id: KeyID, info: [UInt8], in context: LibraryContext) throws(CryptoError) -> PublicKey {
        if let known = keys.withLock({ $0[id] }), known.info == info { return known.key }
        let key = try PublicKey(subjectPublicKeyInfo: info, in: context)
        keys.withLock { keys in
            if keys.count >= Self.maxKeys { keys = [:] }
            keys[id] = (info, key)
        }
        return key
    }
}
