internal import COpenSSL

extension Certificate {
    /// What a certificate is used for, as far as verifiers hold its issuer to it.
    package enum Purpose: Sendable {
        case serverAuthentication
        case clientAuthentication

        /// Its extended key usage.
        package var oid: OID { self == .serverAuthentication ? "1.3.6.1.5.5.7.3.1" : "1.3.6.1.5.5.7.3.2" }

        var number: Int32 {
            switch self {
            case .serverAuthentication: X509_PURPOSE_SSL_SERVER
            case .clientAuthentication: X509_PURPOSE_SSL_CLIENT
            }
        }
    }

    /// Why a verifier refuses a certificate although its issuer is trusted.
    package enum Objection: Sendable, Equatable {
        /// The issuer's name constraints.
        case name
        /// The issuer's extended key usage, or the certificate's own usages.
        case purpose
        /// In OpenSSL's words.
        case other(String)
    }

    /// Verifies this certificate as OpenSSL's users do, with the issuer as the one that is trusted.
    ///
    /// - Parameter purpose: nil: any.
    /// - Returns: nil when nothing speaks against it.
    package func objection(
        trusting issuer: Certificate, for purpose: Purpose?, in context: LibraryContext
    ) throws(CryptoError) -> Objection? {
        try Certificate.withParsed(issuer.der, in: context) { (issuer) throws(CryptoError) in
            try Certificate.withParsed(der, in: context) { (certificate) throws(CryptoError) in
                try context.asDefault { () throws(CryptoError) in
                    try Certificate.verify(certificate, issuer, context) { work in
                        purpose.map { X509_STORE_CTX_set_purpose(work, $0.number) == 1 } ?? true
                    }
                }
            }
        }
    }

    /// Verifies the path of a TLS certificate to a trust anchor. It ignores all dates.
    package func objection(
        trusting anchor: Certificate, through intermediates: [Certificate],
        for purpose: Purpose = .serverAuthentication,
        in context: LibraryContext
    ) throws(CryptoError) -> Objection? {
        let untrusted = OPENSSL_sk_new_null()
        defer { OPENSSL_sk_pop_free(untrusted) { X509_free(OpaquePointer($0)) } }
        for intermediate in intermediates {
            try Certificate.withParsed(intermediate.der, in: context) {
                _ = X509_add_cert(untrusted, $0, X509_ADD_FLAG_UP_REF)
            }
        }
        return try Certificate.withParsed(anchor.der, in: context) { (anchor) throws(CryptoError) in
            try Certificate.withParsed(der, in: context) { (certificate) throws(CryptoError) in
                try context.asDefault { () throws(CryptoError) in
                    try Certificate.verify(certificate, anchor, context) { work in
                        X509_STORE_CTX_set0_untrusted(work, untrusted)
                        X509_STORE_CTX_set_flags(work, UInt(X509_V_FLAG_NO_CHECK_TIME))
                        return X509_STORE_CTX_set_purpose(work, purpose.number) == 1
                    }
                }
            }
        }
    }

    /// Whether this certificate proves who a client is to somebody who trusts the issuer: it has issued it, it is valid
    /// now, and it is not for other purposes only.
    package func isOfClient(trusting issuer: Certificate, in context: LibraryContext) throws(CryptoError) -> Bool {
        try Certificate.withParsed(issuer.der, in: context) { (issuer) throws(CryptoError) in
            try Certificate.withParsed(der, in: context) { (certificate) throws(CryptoError) in
                try context.asDefault { () throws(CryptoError) in
                    // All bits are set where the extension is not there.
                    let purposes = X509_get_extended_key_usage(certificate)
                    guard purposes & UInt32(XKU_SSL_CLIENT | XKU_ANYEKU) != 0 else { return false }
                    return try Certificate.verify(certificate, issuer, context) { work in
                        // A client's common name is no host's.
                        X509_VERIFY_PARAM_set_hostflags(
                            X509_STORE_CTX_get0_param(work), UInt32(X509_CHECK_FLAG_NEVER_CHECK_SUBJECT))
                        Certificate.overlookKeyUsageOfIssuer(work)
                        return true
                    } == nil
                }
            }
        }
    }

    /// An issuer that somebody has chosen to trust needs no keyCertSign: RFC 5280, 6.1, takes only name and key from a
    /// trust anchor. OpenSSL goes on with all other checks.
    private static func overlookKeyUsageOfIssuer(_ work: OpaquePointer?) {
        X509_STORE_CTX_set_verify_cb(work) { verdict, work in
            let error = X509_STORE_CTX_get_error(work)
            guard error == X509_V_ERR_INVALID_CA || error == X509_V_ERR_KEYUSAGE_NO_CERTSIGN,
                X509_STORE_CTX_get_error_depth(work) == 1, let issuer = X509_STORE_CTX_get_current_cert(work),
                X509_get_extension_flags(issuer) & UInt32(EXFLAG_CA) != 0
            else { return verdict }
            return 1
        }
    }

    /// - Parameter prepare: sets what else is to be verified, and answers whether it could.
    private static func verify(
        _ certificate: OpaquePointer, _ issuer: OpaquePointer, _ context: LibraryContext,
        prepare: (OpaquePointer?) -> Bool
    ) throws(CryptoError) -> Objection? {
        let store = X509_STORE_new()
        let work = X509_STORE_CTX_new_ex(context.pointer, nil)
        defer {
            X509_STORE_CTX_free(work)
            X509_STORE_free(store)
        }
        // The issuer is the end of the chain, be it signed by itself or by another.
        guard X509_STORE_add_cert(store, issuer) == 1,
            X509_STORE_set_flags(store, UInt(X509_V_FLAG_PARTIAL_CHAIN)) == 1,
            X509_STORE_CTX_init(work, store, certificate, nil) == 1, prepare(work)
        else { throw CryptoError("cannot prepare the verification of a certificate") }
        guard X509_verify_cert(work) != 1 else { return nil }
        let error = X509_STORE_CTX_get_error(work)
        switch error {
        case X509_V_ERR_PERMITTED_VIOLATION, X509_V_ERR_EXCLUDED_VIOLATION, X509_V_ERR_UNSUPPORTED_NAME_SYNTAX:
            return .name
        case X509_V_ERR_INVALID_PURPOSE: return .purpose
        default: return .other(String(cString: X509_verify_cert_error_string(Int(error))))
        }
    }
}
