// SPDX-License-Identifier: Apache-2.0
internal import COpenSSL

/// Who has issued a certificate, as OpenSSL decides it.
extension Certificate {
    /// Whether its issuer has the other one's name. A CA that has changed its key has several certificates with one name.
    package func namesIssuer(_ other: Certificate) -> Bool { issuerHash == other.subjectHash }

    package func hasIssuerName(of other: Certificate) -> Bool { issuerHash == other.issuerHash }

    /// Whether `issuer` is named as this certificate's issuer and has signed it.
    package func isIssued(by issuer: Certificate, in context: LibraryContext) throws(CryptoError) -> Bool {
        guard namesIssuer(issuer) else { return false }
        return try Certificate.withParsed(issuer.der, in: context) { (issuer) throws(CryptoError) in
            try Certificate.withParsed(der, in: context) { (certificate) throws(CryptoError) in
                context.asDefault {
                    X509_check_issued(issuer, certificate) == X509_V_OK
                        && X509_verify(certificate, X509_get0_pubkey(issuer)) == 1
                }
            }
        }
    }

    /// Whether it verifies with its own key. If OpenSSL lacks the key's algorithm, the names must do.
    package func isSelfSigned(in context: LibraryContext) -> Bool {
        guard namesIssuer(self) else { return false }
        let verdict = try? Certificate.withParsed(der, in: context) { certificate in
            context.asDefault { X509_self_signed(certificate, 1) }
        }
        return verdict != 0
    }

    /// The issuers that an OpenSSL client takes from these certificates, in its order. It tries no other path.
    package func issuers(among candidates: [Certificate], in context: LibraryContext) throws(CryptoError)
        -> [Certificate]
    {
        guard candidates.contains(where: namesIssuer) else { return [] }
        let untrusted = OPENSSL_sk_new_null()
        let store = X509_STORE_new()
        let work = X509_STORE_CTX_new_ex(context.pointer, nil)
        defer {
            X509_STORE_CTX_free(work)
            X509_STORE_free(store)
            OPENSSL_sk_pop_free(untrusted) { X509_free(OpaquePointer($0)) }
        }
        var parsed: [OpaquePointer: Certificate] = [:]
        for candidate in candidates {
            try Certificate.withParsed(candidate.der, in: context) {
                if X509_add_cert(untrusted, $0, X509_ADD_FLAG_UP_REF) == 1 { parsed[$0] = candidate }
            }
        }
        return try Certificate.withParsed(der, in: context) { (certificate) throws(CryptoError) in
            try context.asDefault { () throws(CryptoError) in
                guard X509_STORE_CTX_init(work, store, certificate, untrusted) == 1 else {
                    throw CryptoError("cannot prepare the verification of a certificate")
                }
                // Without a trust anchor this fails, and leaves the path as far as it leads.
                _ = X509_verify_cert(work)
                let path = X509_STORE_CTX_get0_chain(work)
                return (0..<max(0, OPENSSL_sk_num(path))).dropFirst().compactMap { index in
                    OpaquePointer(OPENSSL_sk_value(path, index)).flatMap { parsed[$0] }
                }
            }
        }
    }

    /// The first of these certificates that none of the others names as its issuer, or else the first.
    package static func leaf(among all: [Certificate], in context: LibraryContext) -> Certificate? {
        guard all.count > 1 else { return all.first }
        let issued = Dictionary(grouping: all, by: \.issuerHash)
        let leaf = all.first { candidate in
            issued[candidate.subjectHash, default: []].allSatisfy {
                $0.der == candidate.der || $0.isSelfSigned(in: context)
            }
        }
        return leaf ?? all.first
    }
}
