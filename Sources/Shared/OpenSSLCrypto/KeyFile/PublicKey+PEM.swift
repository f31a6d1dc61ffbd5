// SPDX-License-Identifier: Apache-2.0
internal import COpenSSL
internal import KMSSupport

extension PublicKey {
    /// The DER of a `PUBLIC KEY` block that a KMS has sent. `KeyFile` reads users' files, and is much slower.
    package static func subjectPublicKeyInfo(pem: String, in context: LibraryContext) throws(CryptoError) -> [UInt8] {
        let der: [UInt8]? = context.asDefault {
            MemoryInput.with(Secret(pem)) { input in
                var content: UnsafeMutablePointer<UInt8>?
                var count = 0
                // Without the callback, OpenSSL would ask the terminal for the password of an encrypted block.
                guard
                    PEM_bytes_read_bio(&content, &count, nil, PEM_STRING_PUBLIC, input, { _, _, _, _ in -1 }, nil) == 1
                else { return nil }
                defer { CRYPTO_free(content, nil, 0) }
                return Array(UnsafeBufferPointer(start: content, count: count))
            }
        }
        guard let der, PublicKeyInfo(der, in: context) != nil else { throw CryptoError("not a PEM public key") }
        return der
    }

    /// This also works for an algorithm that this machine's OpenSSL lacks.
    package static func pem(subjectPublicKeyInfo der: [UInt8]) throws(CryptoError) -> String {
        try der.withBytes { (bytes) throws(CryptoError) in try PEM.text("PUBLIC KEY", bytes) }.text
    }
}
