internal import COpenSSL
internal import KMSModel
package import KMSSupport

/// A private key of a file, of whatever algorithm. TLS takes more of them than the KMS.
package struct FoundKey: Sendable {
    /// PKCS #1, SEC 1 or PKCS #8, not encrypted.
    package let der: Secret
    /// An RSA key that says itself that it is for PSS signatures only (id-RSASSA-PSS).
    package let isForPSSOnly: Bool

    /// nil: this is no private key.
    init?(_ der: Secret, in context: LibraryContext) {
        let isForPSSOnly = FoundKey.with(der, in: context) { EVP_PKEY_is_a($0, "RSA-PSS") == 1 }
        guard
            isForPSSOnly != nil || ParameterSet.privateKey(in: der, context) != nil
                || context.missingAlgorithm(ofPrivateKey: der) != nil
        else { return nil }
        self.der = der
        self.isForPSSOnly = isForPSSOnly ?? false
    }

    /// - Parameter body: gets the EVP_PKEY.
    static func with<Result>(
        _ der: Secret, in context: LibraryContext, _ body: (OpaquePointer) -> Result?
    ) -> Result? {
        // After a failure, OpenSSL 3.0.2 and 3.0.13 leave dozens of marks in the error queue, and each stops one cleanup.
        let hostsError = ERR_peek_last_error()
        defer { while ERR_peek_last_error() != hostsError, ERR_pop_to_mark() == 1 {} }
        return ParsedDER.with(
            der, in: context, { d2i_AutoPrivateKey_ex(nil, $0, $1, context.pointer, nil) }, free: { EVP_PKEY_free($0) },
            body)
    }

    /// The key as the KMS takes it. One for PSS only becomes an ordinary RSA key: the limit is the KMS's to keep.
    ///
    /// - Throws: `CryptoError` for a kind of key that the KMS does not have.
    package func privateKey(in context: LibraryContext) throws(CryptoError) -> PrivateKey {
        guard isForPSSOnly else { return try PrivateKey(der: der, in: context) }
        let plain = FoundKey.with(der, in: context) { key -> Secret? in
            guard let info = EVP_PKEY2PKCS8(key) else { return nil }
            defer { PKCS8_PRIV_KEY_INFO_free(info) }
            // The same numbers as in PKCS #1, without the algorithm.
            var bytes: UnsafePointer<UInt8>?
            var count: Int32 = 0
            guard PKCS8_pkey_get0(nil, &bytes, &count, nil, info) == 1 else { return nil }
            return Secret(UnsafeRawBufferPointer(start: bytes, count: Int(count)))
        }
        guard let plain else { throw CryptoError("the RSA-PSS key cannot be read") }
        return try PrivateKey(der: plain, in: context)
    }

    /// Whether it is the key of a certificate, as TLS sees it.
    ///
    /// - Parameter certificate: DER.
    package func isOf(_ certificate: [UInt8], in context: LibraryContext) -> Bool {
        if case (let set, let seed?)? = ParameterSet.privateKey(in: der, context), set.obstacle(in: context) != nil {
            let info = (try? Certificate(der: certificate, in: context))?.subjectPublicKeyInfo ?? []
            return info.withUnsafeBytes { set.key($0, follows: seed, in: context) }
        }
        return FoundKey.with(der, in: context) { key in
            try? Certificate.withParsed(certificate, in: context) { X509_check_private_key($0, key) == 1 }
        } ?? false
    }

    /// Whether this is an HSM's key reference: an RSA or EC key whose private part does not belong to its public key.
    package func isHSMReference(in context: LibraryContext) -> Bool {
        FoundKey.with(der, in: context) { key -> Bool? in
            if EVP_PKEY_is_a(key, "RSA") == 1 { return !FoundKey.hasInverseExponents(key) }
            guard EVP_PKEY_is_a(key, "EC") == 1, let check = EVP_PKEY_CTX_new_from_pkey(context.pointer, key, nil)
            else { return false }
            defer { EVP_PKEY_CTX_free(check) }
            return EVP_PKEY_pairwise_check(check) == 0
        } ?? false
    }

    /// Whether 2^(e·d) mod n is 2. OpenSSL's own check tests the primes, which is too slow for a server with many keys.
    private static func hasInverseExponents(_ key: OpaquePointer) -> Bool {
        guard let modulus = BigNumber("n", of: key), let value = try? BigNumber([2]), let scratch = BN_CTX_new()
        else { return false }
        defer { BN_CTX_free(scratch) }
        return withExtendedLifetime((modulus, value)) {
            ["e", "d"].allSatisfy { name in
                guard let exponent = BigNumber(name, of: key) else { return false }
                return withExtendedLifetime(exponent) {
                    BN_mod_exp(value.pointer, value.pointer, exponent.pointer, modulus.pointer, scratch) == 1
                }
            } && value.bytes == [2]
        }
    }

    /// `PRIVATE KEY` (PKCS #8) for libraries that take only text.
    package func pem(in context: LibraryContext) throws(CryptoError) -> Secret {
        let text = FoundKey.with(der, in: context) { key in
            MemoryOutput.collect { PEM_write_bio_PKCS8PrivateKey($0, key, nil, nil, 0, nil, nil) == 1 }
        }
        guard let text else {
            let obstacle = ParameterSet.privateKey(in: der, context)?.set.obstacle(in: context)
            throw CryptoError(obstacle ?? "the private key cannot be written as PEM")
        }
        return text
    }
}
