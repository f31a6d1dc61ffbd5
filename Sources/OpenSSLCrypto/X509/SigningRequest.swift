// SPDX-License-Identifier: Apache-2.0
internal import COpenSSL
package import KMSModel
internal import KMSSupport

/// A CSR (RFC 2986) for a key that signs elsewhere.
package enum SigningRequest {
    /// Returns the CSR as PEM. The first DNS name that fits is also the common name.
    ///
    /// - Parameter sign: signs a digest, or the message itself if the algorithm has no hash.
    package static func pem(
        names: [AlternativeName], key: PublicKey, in context: LibraryContext,
        sign: ([UInt8], SigningAlgorithm) throws -> [UInt8]
    ) throws -> String {
        let (algorithm, identifier) = try signature(for: try key.kind())
        guard let request = X509_REQ_new_ex(context.pointer, nil) else { throw CryptoError("out of memory") }
        defer { X509_REQ_free(request) }
        try context.asDefault { () throws(CryptoError) in try fill(request, names, key, context) }
        let message = try DER.encode("the CSR") { i2d_re_X509_REQ_tbs(request, $0) }
        let input = try algorithm.hash.map { try Digest.hash(message, $0, in: context) } ?? message
        let signature = try sign(input, algorithm)
        guard try key.verify(input, signature: signature, algorithm: algorithm) else {
            throw CryptoError("the signature does not verify with the public key")
        }
        try attach(signature, identifier, to: request)
        let der = try DER.encode("the CSR") { i2d_X509_REQ(request, $0) }
        return try der.withUnsafeBytes { try PEM.text("CERTIFICATE REQUEST", $0) }.text
    }

    /// The algorithm that CAs expect for a key, and its NID.
    private static func signature(for kind: KeyKind) throws(CryptoError) -> (SigningAlgorithm, Int32) {
        switch kind {
        case .rsa: (.rsaPKCS1(.sha256), NID_sha256WithRSAEncryption)
        case .ec(.nistP224), .ec(.nistP256), .ec(.secP256K1): (.ecdsa(.sha256), NID_ecdsa_with_SHA256)
        case .ec(.nistP384): (.ecdsa(.sha384), NID_ecdsa_with_SHA384)
        case .ec(.nistP521): (.ecdsa(.sha512), NID_ecdsa_with_SHA512)
        case .ec(.ed25519): (.eddsa, NID_ED25519)
        case .ec(.ed448): (.eddsa, NID_ED448)
        case .ec(.x25519), .ec(.x448): throw CryptoError("X25519 and X448 keys cannot sign")
        }
    }

    private static func fill(
        _ request: OpaquePointer, _ names: [AlternativeName], _ key: PublicKey, _ context: LibraryContext
    ) throws(CryptoError) {
        let commonNames = names.compactMap { name -> NameAttribute? in
            // ub-common-name of RFC 5280.
            guard case .dns(let text) = name, text.utf8.count <= 64 else { return nil }
            return .commonName(text)
        }
        let subject = try NameAttribute.name(Array(commonNames.prefix(1)))
        defer { X509_NAME_free(subject) }
        // An empty certificate collects the extension, which is critical without a subject (RFC 5280, 4.2.1.6).
        guard let holder = X509_new_ex(context.pointer, nil) else { throw CryptoError("out of memory") }
        defer { X509_free(holder) }
        try CertificateExtension.alternativeNames(names, isCritical: commonNames.isEmpty).add(to: holder, in: context)
        guard X509_REQ_set_version(request, 0) == 1, X509_REQ_set_subject_name(request, subject) == 1,
            X509_REQ_set_pubkey(request, key.pointer) == 1,
            X509_REQ_add_extensions(request, X509_get0_extensions(holder)) == 1
        else { throw CryptoError("OpenSSL cannot create the CSR") }
    }

    private static func attach(_ signature: [UInt8], _ identifier: Int32, to request: OpaquePointer) throws(CryptoError)
    {
        guard let algorithm = X509_ALGOR_new() else { throw CryptoError("out of memory") }
        defer { X509_ALGOR_free(algorithm) }
        let parameter = identifier == NID_sha256WithRSAEncryption ? V_ASN1_NULL : V_ASN1_UNDEF
        guard X509_ALGOR_set0(algorithm, OBJ_nid2obj(identifier), parameter, nil) == 1,
            X509_REQ_set1_signature_algo(request, algorithm) == 1
        else { throw CryptoError("OpenSSL cannot create the CSR") }
        let bits = try ASN1String.make(V_ASN1_BIT_STRING, signature)
        // Without this flag, OpenSSL drops trailing zero bits.
        bits.pointee.flags |= Int(ASN1_STRING_FLAG_BITS_LEFT)
        X509_REQ_set0_signature(request, bits)
    }
}
