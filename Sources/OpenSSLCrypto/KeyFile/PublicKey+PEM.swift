// SPDX-License-Identifier: Apache-2.0
internal import KMSSupport

extension PublicKey {
    /// This also works for an algorithm that this machine's OpenSSL lacks.
    package static func pem(subjectPublicKeyInfo der: [UInt8]) throws(CryptoError) -> String {
        try der.withBytes { (bytes) throws(CryptoError) in try PEM.text("PUBLIC KEY", bytes) }.text
    }
}
