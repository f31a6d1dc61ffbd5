internal import COpenSSL

/// What an authority's certificate says of those below it.
extension Certificate {
    /// Why a certificate may not issue others.
    package enum IssuingBar: Sendable {
        /// Its basicConstraints do not say CA, or there are none.
        case constraints
        /// Its key usage lacks keyCertSign.
        case keyUsage
    }

    /// nil: it may.
    package func barToIssuing(in context: LibraryContext) throws(CryptoError) -> IssuingBar? {
        try Certificate.withParsed(der, in: context) { certificate in
            context.asDefault {
                guard X509_get_extension_flags(certificate) & UInt32(EXFLAG_CA) != 0 else { return .constraints }
                // All bits are set where there is no key usage.
                return X509_get_key_usage(certificate) & UInt32(KU_KEY_CERT_SIGN) != 0 ? nil : .keyUsage
            }
        }
    }

    /// The identifier of the issuer's key; nil when the certificate has none.
    package func authorityKeyIdentifier(in context: LibraryContext) throws(CryptoError) -> [UInt8]? {
        try Certificate.withParsed(der, in: context) { certificate in
            context.asDefault { X509_get0_authority_key_id(certificate).map { Array(ASN1String.bytes($0)) } }
        }
    }

    /// nil when the certificate has none.
    package func subjectKeyIdentifier(in context: LibraryContext) throws(CryptoError) -> [UInt8]? {
        try Certificate.withParsed(der, in: context) { certificate in
            context.asDefault { X509_get0_subject_key_id(certificate).map { Array(ASN1String.bytes($0)) } }
        }
    }
}
