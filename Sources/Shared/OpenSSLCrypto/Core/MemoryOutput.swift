internal import COpenSSL
internal import KMSSupport

/// What OpenSSL writes only into a BIO.
enum MemoryOutput {
    /// - Parameter write: answers whether it could.
    static func collect(_ write: (OpaquePointer) -> Bool) -> Secret? {
        // OpenSSL zeroes the memory of such a BIO when it grows and when it is freed.
        let bio = BIO_new(BIO_s_mem())
        defer { BIO_free(bio) }
        guard let bio, write(bio) else { return nil }
        var address: UnsafeMutableRawPointer?
        let count = BIO_ctrl(bio, BIO_CTRL_INFO, 0, &address)
        return Secret(UnsafeRawBufferPointer(start: address, count: count))
    }
}
