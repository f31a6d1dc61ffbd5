// SPDX-License-Identifier: Apache-2.0
internal import KMSSupport

extension PublicKey {
    /// The DER of a `PUBLIC KEY` block that a KMS has sent. `KeyFile` reads users' files, and is much slower.
    package static func subjectPublicKeyInfo(pem: String, in context: LibraryContext) throws(CryptoError) -> [UInt8] {
        let der = try? PEM.blocks(in: Secret(pem)).first { $0.label == "PUBLIC KEY" }?.content?.withBytes { Array($0) }
        guard let der, PublicKeyInfo(der, in: context) != nil else { throw CryptoError("not a PEM public key") }
        return der
    }

    /// This also works for an algorithm that this machine's OpenSSL lacks.
    package static func pem(subjectPublicKeyInfo der: [UInt8]) throws(CryptoError) -> String {
        try der.withBytes { (bytes) throws(CryptoError) in try PEM.text("PUBLIC KEY", bytes) }.text
    }
}
