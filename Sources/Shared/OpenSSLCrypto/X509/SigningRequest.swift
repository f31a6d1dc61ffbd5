// SPDX-License-Identifier: Apache-2.0
internal import COpenSSL
package import KMSModel
internal import KMSSupport

/// A CSR (RFC 2986) for a key that signs elsewhere.
package enum SigningRequest {
    /// Returns the CSR as PEM. The first DNS name that fits is also the common name.
    ///
    /// - Parameter replaced: a certificate whose subject is kept. Its common name stays if it is among `names`.
    /// - Parameter rsa: the algorithm for an RSA key that does not allow the usual one.
    /// - Parameter sign: signs a digest, or the message itself if the algorithm has no hash.
    package static func pem(
        names: [AlternativeName], replacing replaced: Certificate? = nil, key: PublicKey, rsa: SigningAlgorithm? = nil,
        in context: LibraryContext,
        sign: ([UInt8], SigningAlgorithm) throws -> [UInt8]
    ) throws -> String {
        let subject = try context.asDefault { () throws(CryptoError) in try Self.subject(for: names, replaced, context)
        }
        defer { X509_NAME_free(subject) }
        // The extension is critical without a subject (RFC 5280, 4.2.1.6).
        let part = CertificateExtension.alternativeNames(names, isCritical: X509_NAME_entry_count(subject) == 0)
        return try pem(subject, [part], key, rsa, context, sign)
    }

    /// Returns the CSR of a CA, which another CA is to sign.
    package static func pem(
        ofAuthority name: [NameAttribute], key: PublicKey, rsa: SigningAlgorithm?, in context: LibraryContext,
        sign: ([UInt8], SigningAlgorithm) throws -> [UInt8]
    ) throws -> String {
        let subject = try NameAttribute.name(name)
        defer { X509_NAME_free(subject) }
        return try pem(subject, CertificateExtension.ofAuthority, key, rsa, context, sign)
    }

    private static func pem(
        _ subject: OpaquePointer, _ extensions: [CertificateExtension], _ key: PublicKey, _ rsa: SigningAlgorithm?,
        _ context: LibraryContext, _ sign: ([UInt8], SigningAlgorithm) throws -> [UInt8]
    ) throws -> String {
        let signature = try RemoteSignature(by: key, rsa: rsa)
        guard let request = X509_REQ_new_ex(context.pointer, nil) else { throw CryptoError("out of memory") }
        defer { X509_REQ_free(request) }
        try context.asDefault { () throws(CryptoError) in try fill(request, subject, extensions, key, context) }
        let identifier = try signature.identifier()
        defer { X509_ALGOR_free(identifier) }
        guard X509_REQ_set1_signature_algo(request, identifier) == 1 else { throw CryptoError("out of memory") }
        let message = try DER.encode("the CSR") { i2d_re_X509_REQ_tbs(request, $0) }
        X509_REQ_set0_signature(request, try signature.bits(of: message, by: sign))
        let der = try DER.encode("the CSR") { i2d_X509_REQ(request, $0) }
        return try der.withUnsafeBytes { try PEM.text("CERTIFICATE REQUEST", $0) }.text
    }

    /// An X509_NAME that the caller frees.
    private static func subject(for names: [AlternativeName], _ replaced: Certificate?, _ context: LibraryContext)
        throws(CryptoError) -> OpaquePointer
    {
        let commonNames = names.compactMap { name -> String? in
            // ub-common-name of RFC 5280.
            guard case .dns(let text) = name, text.utf8.count <= 64 else { return nil }
            return text
        }
        let copy = try replaced.flatMap { (certificate) throws(CryptoError) in
            try Certificate.withParsed(certificate.der, in: context) { X509_NAME_dup(X509_get_subject_name($0)) }
        }
        guard let subject = copy ?? X509_NAME_new() else { throw CryptoError("out of memory") }
        guard let name = commonNames.first else { return subject }
        let position = X509_NAME_get_index_by_NID(subject, NID_commonName, -1)
        if position >= 0 {
            let old = ASN1String.bytes(X509_NAME_ENTRY_get_data(X509_NAME_get_entry(subject, position)))
            if names.contains(.dns(String(decoding: old, as: UTF8.self).lowercased())) { return subject }
            X509_NAME_ENTRY_free(X509_NAME_delete_entry(subject, position))
        }
        guard X509_NAME_add_entry_by_NID(subject, NID_commonName, V_ASN1_UTF8STRING, name, -1, position, 0) == 1 else {
            X509_NAME_free(subject)
            throw CryptoError("OpenSSL cannot create the CSR")
        }
        return subject
    }

    private static func fill(
        _ request: OpaquePointer, _ subject: OpaquePointer, _ extensions: [CertificateExtension], _ key: PublicKey,
        _ context: LibraryContext
    ) throws(CryptoError) {
        // An empty certificate collects the extensions.
        guard let holder = X509_new_ex(context.pointer, nil) else { throw CryptoError("out of memory") }
        defer { X509_free(holder) }
        for part in extensions { try part.add(to: holder, in: context) }
        if let raw = key.raw { try raw.set.write(raw.bytes, to: X509_REQ_get_X509_PUBKEY(request)) }
        guard X509_REQ_set_version(request, 0) == 1, X509_REQ_set_subject_name(request, subject) == 1,
            key.raw != nil || X509_REQ_set_pubkey(request, key.pointer) == 1,
            X509_REQ_add_extensions(request, X509_get0_extensions(holder)) == 1
        else { throw CryptoError("OpenSSL cannot create the CSR") }
    }
}
