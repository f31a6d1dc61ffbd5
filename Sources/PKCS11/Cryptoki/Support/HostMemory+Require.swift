internal import CPKCS11
internal import KMSSupport

extension HostMemory {
    /// - Throws: CKR_HOST_MEMORY when the process cannot have so many more bytes.
    static func require(_ count: Int) throws(CKError) {
        // Each call has made sure of the reserve.
        guard count <= reserve / 2 || has(count) else { throw CKError(CKR_HOST_MEMORY) }
    }
}
