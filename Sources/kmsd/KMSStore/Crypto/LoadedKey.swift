// SPDX-License-Identifier: Apache-2.0
package import FortanixAPI
package import KMSModel
package import KMSSupport
package import OpenSSLCrypto

/// A security object with its parsed keys. A class, because to copy an object's many fields for each use takes longer
/// than to look it up.
package final class LoadedKey: Sendable {
    package let object: Sobject
    package let privateKey: PrivateKey?
    package let publicKey: PublicKey?
    /// Of the public key; nil without one and for kinds that cannot be used.
    package let kind: KeyKind?
    /// The bytes of an AES, DES3, HMAC or SECRET object. nil for a SECRET of more than about 4000 bytes, which serves
    /// no operation but export and wrapping: such do not belong into a cache.
    package let secret: Secret?
    private let p384: P384Signer?

    init(object: Sobject, privateKey: PrivateKey?, publicKey: PublicKey?, secret: Secret?) throws(CryptoError) {
        self.object = object
        self.privateKey = privateKey
        self.publicKey = publicKey
        kind = try? publicKey?.kind()
        self.secret = secret
        if let privateKey { p384 = try P384Signer(privateKey) } else { p384 = nil }
    }

    /// - Parameters: as `SignatureRules` has checked them.
    package func sign(_ input: [UInt8], algorithm: SigningAlgorithm) throws -> [UInt8] {
        guard let privateKey else { throw KMSError.badRequest("The object has no private key") }
        guard let p384 else { return try privateKey.sign(input, algorithm: algorithm) }
        return try p384.sign(input, randomness: Random.bytes(32, in: privateKey.context))
    }
}
