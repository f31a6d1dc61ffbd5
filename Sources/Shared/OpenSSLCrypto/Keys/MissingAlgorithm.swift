// SPDX-License-Identifier: Apache-2.0
internal import COpenSSL
internal import KMSModel
internal import KMSSupport

// Recognizes keys and certificates that are intact, but have an algorithm that this OpenSSL lacks.

extension LibraryContext {
    /// - Parameter name: a name or a dotted object identifier.
    func lacks(keyAlgorithm name: String) -> Bool {
        let method = ErrorQueue.untouched { EVP_KEYMGMT_fetch(pointer, name, nil) }
        defer { EVP_KEYMGMT_free(method) }
        return method == nil
    }

    /// Returns nil unless `der` is PKCS #8 with such an algorithm.
    func missingAlgorithm(ofPrivateKey der: Secret) -> OID? {
        ParsedDER.with(der, in: self, { d2i_PKCS8_PRIV_KEY_INFO(nil, $0, $1) }, free: { PKCS8_PRIV_KEY_INFO_free($0) })
        {
            var object: OpaquePointer?
            return PKCS8_pkey_get0(&object, nil, nil, nil, $0) == 1 ? missing(object) : nil
        }
    }

    /// Returns nil unless `der` is a SubjectPublicKeyInfo with such an algorithm.
    func missingAlgorithm(ofPublicKey der: Secret) -> OID? {
        ParsedDER.with(der, in: self, { d2i_X509_PUBKEY(nil, $0, $1) }, free: { X509_PUBKEY_free($0) }) {
            var object: OpaquePointer?
            return X509_PUBKEY_get0_param(&object, nil, nil, nil, $0) == 1 ? missing(object) : nil
        }
    }

    private func missing(_ object: OpaquePointer?) -> OID? {
        OID(object).flatMap { lacks(keyAlgorithm: $0.description) ? $0 : nil }
    }
}

extension Certificate {
    /// Why this OpenSSL cannot use the certificate's key or signature; nil unless a newer version can.
    package func obstacle(in context: LibraryContext) -> String? {
        let signature = try? Certificate.withParsed(der, in: context) { certificate -> ParameterSet? in
            ParameterSet.named(X509_get0_tbs_sigalg(certificate)?.pointee.algorithm)
        }
        return ParameterSet.publicKey(in: subjectPublicKeyInfo)?.set.obstacle(in: context)
            ?? signature?.obstacle(in: context)
    }
}

extension CryptoError {
    static func unsupportedKey(_ key: OpaquePointer) -> CryptoError {
        unsupportedKey(algorithm: EVP_PKEY_get0_type_name(key).map(String.init(cString:)) ?? "unknown")
    }

    static func unsupportedKey(algorithm: String) -> CryptoError {
        let names = ["EC", "EdDSA"] + ParameterSet.all.map(\.name)
        return CryptoError(
            "neither an RSA nor an \(names.joined(separator: ", ")) or X25519/X448 key; its algorithm is \(algorithm)")
    }
}
