internal import COpenSSL
internal import KMSSupport

/// What OpenSSL reads only from a BIO.
enum MemoryInput {
    /// nil also when memory is short, or the bytes are more than a BIO takes.
    static func with<Result>(_ bytes: Secret, _ body: (OpaquePointer) -> Result?) -> Result? {
        bytes.withBytes { buffer in
            guard let count = Int32(exactly: buffer.count), let bio = BIO_new_mem_buf(buffer.baseAddress, count) else {
                return nil
            }
            defer { BIO_free(bio) }
            return body(bio)
        }
    }
}
