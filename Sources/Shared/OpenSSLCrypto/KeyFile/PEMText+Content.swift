internal import COpenSSL
internal import Glibc
internal import KMSSupport

extension PEMText.Block {
    /// What the base64 stands for; nil when it is none.
    func content(in context: LibraryContext) -> (bytes: Secret, isEncrypted: Bool)? {
        context.asDefault {
            MemoryInput.with(text) { input in
                var name: UnsafeMutablePointer<CChar>?
                var header: UnsafeMutablePointer<CChar>?
                var bytes: UnsafeMutablePointer<UInt8>?
                var count = 0
                guard PEM_read_bio(input, &name, &header, &bytes, &count) == 1 else { return nil }
                defer {
                    CRYPTO_free(name, "", 0)
                    CRYPTO_free(header, "", 0)
                    CRYPTO_clear_free(bytes, count, "", 0)
                }
                let isEncrypted = header.flatMap { strstr($0, "ENCRYPTED") } != nil
                return (Secret(UnsafeRawBufferPointer(start: bytes, count: count)), isEncrypted)
            }
        }
    }

    /// The DER of a key that is encrypted as RFC 1421 has it; nil when the passphrase is another.
    func decrypted(_ passphrase: Secret, in context: LibraryContext) -> Secret? {
        context.asDefault {
            MemoryInput.with(text) { input in
                var bytes: UnsafeMutablePointer<UInt8>?
                var count = 0
                // The callback gets its passphrase through `u`; without one OpenSSL would ask on the terminal.
                let isDone = withUnsafePointer(to: passphrase) { holder in
                    PEM_bytes_read_bio(
                        &bytes, &count, nil, PEM_STRING_EVP_PKEY, input, answer,
                        UnsafeMutableRawPointer(mutating: holder))
                }
                guard isDone == 1 else { return nil }
                defer { CRYPTO_clear_free(bytes, count, "", 0) }
                return Secret(UnsafeRawBufferPointer(start: bytes, count: count))
            }
        }
    }
}

/// A pem_password_cb: copies the passphrase that `context` points to, or refuses.
private func answer(
    _ buffer: UnsafeMutablePointer<CChar>?, _ size: Int32, _ isForWriting: Int32, _ context: UnsafeMutableRawPointer?
) -> Int32 {
    guard let buffer, let passphrase = context?.assumingMemoryBound(to: Secret.self).pointee,
        passphrase.count <= Int(size)
    else { return -1 }
    passphrase.withBytes { UnsafeMutableRawBufferPointer(start: buffer, count: Int(size)).copyMemory(from: $0) }
    return Int32(passphrase.count)
}
