// SPDX-License-Identifier: Apache-2.0
internal import KMSModel
package import KMSSupport

extension PublicKey {
    /// Reads the first public key of a PEM text.
    package convenience init(pem: String, in context: LibraryContext) throws(CryptoError) {
        guard let der = (try? KeyFile(Secret(pem), in: context))?.publicKeys.first else {
            throw CryptoError("the public key is missing or is not PEM")
        }
        try self.init(subjectPublicKeyInfo: der, in: context)
    }

    /// CKM_RSA_AES_KEY_WRAP: a new AES key wraps the material (RFC 5649), and OAEP with SHA-256 wraps that key.
    package func wrap(_ material: Secret) throws(CryptoError) -> [UInt8] {
        var random = try Random.bytes(32, in: context)
        let key = Secret(copying: &random)
        return try encrypt(key, padding: .oaep(hash: .sha256, mgf: .sha256))
            + SymmetricCipher.encrypt(material, .aes, .kwp, key: key, iv: [], in: context).ciphertext
    }
}
