internal import COpenSSL

/// An entry of a certificate's subjectAltName.
package enum AlternativeName: Sendable, Hashable {
    /// ASCII.
    case dns(String)
    /// 4 or 16 bytes.
    case address([UInt8])
    case uri(String)
    /// Of a kind that nobody here asks for, or not what it should be.
    case other

    /// - Parameter name: a GENERAL_NAME.
    fileprivate init(_ name: UnsafePointer<GENERAL_NAME>?) {
        var type: Int32 = 0
        let value = GENERAL_NAME_get0_value(name, &type)
        switch type {
        case GEN_DNS: self = AlternativeName.text(value).map { .dns($0) } ?? .other
        case GEN_URI: self = AlternativeName.text(value).map { .uri($0) } ?? .other
        case GEN_IPADD: self = .address(Array(AlternativeName.bytes(value)))
        default: self = .other
        }
    }

    private static func bytes(_ value: UnsafeMutableRawPointer?) -> UnsafeBufferPointer<UInt8> {
        // The pointer is opaque only in OpenSSL 4.
        ASN1String.bytes(unsafeBitCast(value, to: ASN1StringPointer?.self))
    }

    private static func text(_ value: UnsafeMutableRawPointer?) -> String? {
        let bytes = bytes(value)
        return bytes.allSatisfy { $0 < 0x80 } ? String(decoding: bytes, as: UTF8.self) : nil
    }

    /// A GENERAL_NAME that the caller frees.
    func generalName() throws(CryptoError) -> UnsafeMutablePointer<GENERAL_NAME> {
        let (type, value) =
            switch self {
            case .dns(let name): (GEN_DNS, try ASN1String.make(V_ASN1_IA5STRING, name.utf8))
            case .uri(let uri): (GEN_URI, try ASN1String.make(V_ASN1_IA5STRING, uri.utf8))
            case .address(let bytes): (GEN_IPADD, try ASN1String.make(V_ASN1_OCTET_STRING, bytes))
            case .other: throw CryptoError("unsupported type of subject alternative name")
            }
        guard let name = GENERAL_NAME_new() else {
            ASN1_STRING_free(value)
            throw CryptoError("out of memory")
        }
        GENERAL_NAME_set0_value(name, type, UnsafeMutableRawPointer(value))
        return name
    }
}

extension Certificate {
    /// Empty also when the extension cannot be read.
    package func alternativeNames(in context: LibraryContext) throws(CryptoError) -> [AlternativeName] {
        try Certificate.withParsed(der, in: context) { certificate in
            context.asDefault {
                guard let found = X509_get_ext_d2i(certificate, NID_subject_alt_name, nil, nil) else { return [] }
                let names = OpaquePointer(found)
                defer { GENERAL_NAMES_free(names) }
                return (0..<max(0, OPENSSL_sk_num(names))).map { index in
                    AlternativeName(OPENSSL_sk_value(names, index)?.assumingMemoryBound(to: GENERAL_NAME.self))
                }
            }
        }
    }
}
