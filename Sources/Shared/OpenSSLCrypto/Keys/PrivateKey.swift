internal import COpenSSL
internal import KMSModel
package import KMSSupport

/// A private key, parsed once and then used by any number of threads.
package final class PrivateKey: @unchecked Sendable {
    // @unchecked: an EVP_PKEY is not changed after init, and OpenSSL locks its own caches.
    package let kind: KeyKind
    let pointer: OpaquePointer
    package let context: LibraryContext
    let signing = ReadyContexts()
    /// The seed of a key with a parameter set.
    let seed: Secret?
    /// Why OpenSSL cannot compute with this key, whose `pointer` is then empty; nil if it can.
    package let obstacle: String?

    /// Frees `pointer` in any case, also when init throws.
    init(takingOwnership pointer: OpaquePointer, in context: LibraryContext) throws(CryptoError) {
        do throws(CryptoError) {
            kind = try context.asDefault { () throws(CryptoError) in try KeyKind(of: pointer) }
        } catch {
            EVP_PKEY_free(pointer)
            throw error
        }
        self.pointer = pointer
        self.context = context
        (seed, obstacle) = (nil, nil)
        KeyEncoding.preferUncompressed(pointer)
    }

    private init(_ der: Secret, _ set: ParameterSet, seed: Secret?, in context: LibraryContext) throws(CryptoError) {
        guard let seed else {
            throw CryptoError(
                "the \(set.name) key has no seed, and a KMS cannot import the expanded key alone; generate a new key if you have no file with the seed"
            )
        }
        let obstacle = set.obstacle(in: context)
        let isIntact = der.withBytes { $0.count < set.publicKeyLength || set.key($0, follows: seed, in: context) }
        // OpenSSL does not read every old form of a lone seed.
        let der = der.count < set.publicKeyLength ? try set.pkcs8(seed: seed) : der
        guard isIntact, let key = obstacle == nil ? Self.decode(der, in: context) : EVP_PKEY_new() else {
            throw CryptoError("the \(set.name) key is damaged: its seed and its expanded key differ")
        }
        (kind, pointer, self.context, self.seed, self.obstacle) = (.seeded(set), key, context, seed, obstacle)
    }

    deinit { EVP_PKEY_free(pointer) }

    /// Reads PKCS#1, SEC 1 (RFC 5915) or unencrypted PKCS#8 (also RFC 8410's); OpenSSL finds out which.
    ///
    /// - Throws: `CryptoError` when `der` is none of them, or has bytes after its end.
    package convenience init(der: Secret, in context: LibraryContext) throws(CryptoError) {
        if let (set, seed) = ParameterSet.privateKey(in: der, context) {
            try self.init(der, set, seed: seed, in: context)
        } else if let key = Self.decode(der, in: context) {
            try self.init(takingOwnership: key, in: context)
        } else if let algorithm = context.missingAlgorithm(ofPrivateKey: der) {
            throw .unsupportedKey(algorithm: algorithm.description)
        } else {
            throw CryptoError("not a private key in PKCS#1, PKCS#8 or SEC 1 form", isUnknownFormat: true)
        }
    }

    private static func decode(_ der: Secret, in context: LibraryContext) -> OpaquePointer? {
        FoundKey.with(der, in: context) { EVP_PKEY_up_ref($0) == 1 ? $0 : nil }
    }
}
