internal import COpenSSL
internal import Glibc

/// What a TLS server must know of its certificate before clients see it.
extension Certificate {
    /// From notBefore to notAfter, in seconds since 1970.
    package func validity(in context: LibraryContext) throws(CryptoError) -> ClosedRange<Int64> {
        try Certificate.withParsed(der, in: context) { (certificate) throws(CryptoError) in
            guard let begin = Certificate.seconds(X509_get0_notBefore(certificate)),
                let end = Certificate.seconds(X509_get0_notAfter(certificate)), begin <= end
            else { throw CryptoError("the certificate's validity cannot be read") }
            return begin...end
        }
    }

    /// Whether clients take the certificate for this host (RFC 6125, as OpenSSL understands it).
    ///
    /// - Parameter acceptsCommonName: also a common name where there is no alternative name, which current clients do
    ///   not look at.
    package func covers(
        host: String, acceptsCommonName: Bool, in context: LibraryContext
    ) throws(CryptoError) -> Bool {
        let flags = X509_CHECK_FLAG_NO_PARTIAL_WILDCARDS | (acceptsCommonName ? 0 : X509_CHECK_FLAG_NEVER_CHECK_SUBJECT)
        return try Certificate.withParsed(der, in: context) { (certificate) throws(CryptoError) in
            context.asDefault { X509_check_host(certificate, host, host.utf8.count, UInt32(flags), nil) == 1 }
        }
    }

    /// Whether key usage and extended key usage allow a TLS server or client to have it.
    package func allows(_ purpose: Purpose, in context: LibraryContext) throws(CryptoError) -> Bool {
        try Certificate.withParsed(der, in: context) { (certificate) throws(CryptoError) in
            context.asDefault { X509_check_purpose(certificate, purpose.number, 0) == 1 }
        }
    }

    /// Whether its key usage has digitalSignature, or it has no key usage.
    package func allowsSignatures(in context: LibraryContext) throws(CryptoError) -> Bool {
        try Certificate.withParsed(der, in: context) { (certificate) throws(CryptoError) in
            context.asDefault { X509_get_key_usage(certificate) & UInt32(KU_DIGITAL_SIGNATURE) != 0 }
        }
    }

    /// The two figures, in bits of security, that libssl compares with its security level. The signature is nil for a
    /// self-signed certificate, because libssl ignores it. An unknown algorithm has 0 bits.
    package func securityBits(in context: LibraryContext) throws(CryptoError) -> (key: Int, signature: Int?) {
        try Certificate.withParsed(der, in: context) { (certificate) throws(CryptoError) in
            context.asDefault { () -> (key: Int, signature: Int?) in
                let key = X509_get0_pubkey(certificate).map { Int(EVP_PKEY_get_security_bits($0)) } ?? 0
                guard X509_get_extension_flags(certificate) & UInt32(EXFLAG_SS) == 0 else { return (key, nil) }
                var bits: Int32 = 0
                return (key, X509_get_signature_info(certificate, nil, nil, &bits, nil) == 1 ? Int(bits) : 0)
            }
        }
    }

    private static func seconds(_ time: ASN1StringPointer?) -> Int64? {
        var parts = tm()
        guard let time, ASN1_TIME_to_tm(time, &parts) == 1 else { return nil }
        return Int64(timegm(&parts))
    }
}
