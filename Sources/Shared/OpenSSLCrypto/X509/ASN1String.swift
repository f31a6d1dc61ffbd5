internal import COpenSSL

/// ASN1_STRINGs, which OpenSSL has for all kinds of text and bytes.
enum ASN1String {
    /// Valid as long as the string.
    static func bytes(_ string: ASN1StringPointer?) -> UnsafeBufferPointer<UInt8> {
        guard let string else { return UnsafeBufferPointer(start: nil, count: 0) }
        return UnsafeBufferPointer(start: ASN1_STRING_get0_data(string), count: Int(ASN1_STRING_length(string)))
    }

    /// One that the caller frees.
    ///
    /// - Parameter type: V_ASN1_…
    static func make(
        _ type: Int32, _ bytes: some Sequence<UInt8>
    ) throws(CryptoError) -> ASN1MutableStringPointer {
        let bytes = Array(bytes)
        guard let count = Int32(exactly: bytes.count), let string = ASN1_STRING_type_new(type) else {
            throw CryptoError("out of memory")
        }
        guard ASN1_STRING_set(string, bytes, count) == 1 else {
            ASN1_STRING_free(string)
            throw CryptoError("out of memory")
        }
        return string
    }
}
