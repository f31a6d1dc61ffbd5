internal import COpenSSL

/// What a new certificate says about its use.
package enum CertificateExtension: Sendable {
    /// The bits of keyUsage by their numbers (RFC 5280 section 4.2.1.3).
    package enum KeyUsage: Int32, Sendable {
        case digitalSignature, nonRepudiation, keyEncipherment, dataEncipherment, keyAgreement, keyCertSign, cRLSign
        case encipherOnly, decipherOnly
    }

    /// Of an authority that makes no other authorities.
    case isAuthority
    case isNoAuthority
    case keyUsage([KeyUsage])
    case extendedKeyUsage([OID])
    case alternativeNames([AlternativeName], isCritical: Bool = false)
    /// SHA-1 of the certificate's key (RFC 5280 section 4.2.1.2, method 1).
    case subjectKeyIdentifier
    /// The issuer's subject key identifier.
    case authorityKeyIdentifier([UInt8])

    /// The constraints and usages of a CA that certifies no other CA.
    static var ofAuthority: [CertificateExtension] { [.isAuthority, .keyUsage([.keyCertSign, .cRLSign])] }

    /// - Parameter certificate: an X509 that has its key.
    func add(to certificate: OpaquePointer, in context: LibraryContext) throws(CryptoError) {
        switch self {
        case .isAuthority: try CertificateExtension.addConstraints(isAuthority: true, to: certificate)
        case .isNoAuthority: try CertificateExtension.addConstraints(isAuthority: false, to: certificate)
        case .keyUsage(let usages):
            let bits = try ASN1String.make(V_ASN1_BIT_STRING, [])
            defer { ASN1_STRING_free(bits) }
            for usage in usages {
                guard ASN1_BIT_STRING_set_bit(bits, usage.rawValue, 1) == 1 else { throw CryptoError("out of memory") }
            }
            try CertificateExtension.add(NID_key_usage, .init(bits), isCritical: true, to: certificate)
        case .extendedKeyUsage(let purposes):
            try CertificateExtension.addList(
                NID_ext_key_usage, purposes, to: certificate,
                make: { (purpose) throws(CryptoError) in UnsafeMutableRawPointer(try purpose.object()) },
                free: { ASN1_OBJECT_free(OpaquePointer($0)) })
        case .alternativeNames(let names, let isCritical):
            try CertificateExtension.addList(
                NID_subject_alt_name, names, isCritical: isCritical, to: certificate,
                make: { (name) throws(CryptoError) in UnsafeMutableRawPointer(try name.generalName()) },
                free: { GENERAL_NAME_free($0.assumingMemoryBound(to: GENERAL_NAME.self)) })
        case .subjectKeyIdentifier:
            var hash = [UInt8](repeating: 0, count: Int(EVP_MAX_MD_SIZE))
            var count: UInt32 = 0
            guard X509_pubkey_digest(certificate, context.digest(.sha1), &hash, &count) == 1 else {
                throw CryptoError("OpenSSL cannot compute the digest of a key")
            }
            let identifier = try ASN1String.make(V_ASN1_OCTET_STRING, hash.prefix(Int(count)))
            defer { ASN1_STRING_free(identifier) }
            try CertificateExtension.add(NID_subject_key_identifier, .init(identifier), to: certificate)
        case .authorityKeyIdentifier(let bytes):
            guard let identifier = AUTHORITY_KEYID_new() else { throw CryptoError("out of memory") }
            defer { AUTHORITY_KEYID_free(identifier) }
            identifier.pointee.keyid = try ASN1String.make(V_ASN1_OCTET_STRING, bytes)
            try CertificateExtension.add(NID_authority_key_identifier, identifier, to: certificate)
        }
    }

    private static func addConstraints(isAuthority: Bool, to certificate: OpaquePointer) throws(CryptoError) {
        guard let constraints = BASIC_CONSTRAINTS_new() else { throw CryptoError("out of memory") }
        defer { BASIC_CONSTRAINTS_free(constraints) }
        if isAuthority {
            // DER's TRUE.
            constraints.pointee.ca = 0xFF
            constraints.pointee.pathlen = ASN1_INTEGER_new()
            guard ASN1_INTEGER_set(constraints.pointee.pathlen, 0) == 1 else { throw CryptoError("out of memory") }
        }
        try add(NID_basic_constraints, constraints, isCritical: true, to: certificate)
    }

    /// Adds an extension whose value is a list.
    private static func addList<Element>(
        _ kind: Int32, _ elements: [Element], isCritical: Bool = false, to certificate: OpaquePointer,
        make: (Element) throws(CryptoError) -> UnsafeMutableRawPointer, free: (UnsafeMutableRawPointer) -> Void
    ) throws(CryptoError) {
        guard let list = OPENSSL_sk_new_null() else { throw CryptoError("out of memory") }
        defer {
            while let last = OPENSSL_sk_pop(list) { free(last) }
            OPENSSL_sk_free(list)
        }
        for element in elements {
            let made = try make(element)
            guard OPENSSL_sk_push(list, made) > 0 else {
                free(made)
                throw CryptoError("out of memory")
            }
        }
        try add(kind, UnsafeMutableRawPointer(list), isCritical: isCritical, to: certificate)
    }

    /// - Parameter value: OpenSSL's structure for this kind of extension.
    private static func add(
        _ kind: Int32, _ value: UnsafeMutableRawPointer, isCritical: Bool = false, to certificate: OpaquePointer
    ) throws(CryptoError) {
        let done = X509_add1_ext_i2d(certificate, kind, value, isCritical ? 1 : 0, UInt(X509V3_ADD_APPEND))
        guard done == 1 else {
            throw CryptoError("OpenSSL cannot write the extension \(String(cString: OBJ_nid2ln(kind)))")
        }
    }
}
