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
        let kind = try key.kind()
        guard let algorithm = rsa ?? kind.certificateSignature else {
            throw CryptoError("X25519 and X448 keys cannot sign")
        }
        guard let request = X509_REQ_new_ex(context.pointer, nil) else { throw CryptoError("out of memory") }
        defer { X509_REQ_free(request) }
        try context.asDefault { () throws(CryptoError) in try fill(request, names, replaced, key, context) }
        let message = try DER.encode("the CSR") { i2d_re_X509_REQ_tbs(request, $0) }
        try attach(key.signature(of: message, algorithm, by: sign), algorithm, identifier(algorithm, kind), to: request)
        let der = try DER.encode("the CSR") { i2d_X509_REQ(request, $0) }
        return try der.withUnsafeBytes { try PEM.text("CERTIFICATE REQUEST", $0) }.text
    }

    /// OpenSSL's name of the signature algorithm, or its object identifier.
    private static func identifier(_ algorithm: SigningAlgorithm, _ kind: KeyKind) -> String {
        if case .rsaPSS = algorithm { return "RSASSA-PSS" }
        return switch kind {
        case .rsa: "RSA-\(algorithm.hash?.rawValue ?? "")"
        case .ec(let curve): algorithm.hash.map { "ecdsa-with-\($0.rawValue)" } ?? curve.algorithmName
        case .seeded(let set): set.oid
        }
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
        _ request: OpaquePointer, _ names: [AlternativeName], _ replaced: Certificate?, _ key: PublicKey,
        _ context: LibraryContext
    ) throws(CryptoError) {
        let subject = try subject(for: names, replaced, context)
        defer { X509_NAME_free(subject) }
        // An empty certificate collects the extension, which is critical without a subject (RFC 5280, 4.2.1.6).
        guard let holder = X509_new_ex(context.pointer, nil) else { throw CryptoError("out of memory") }
        defer { X509_free(holder) }
        try CertificateExtension.alternativeNames(names, isCritical: X509_NAME_entry_count(subject) == 0).add(
            to: holder, in: context)
        if let raw = key.raw { try raw.set.write(raw.bytes, to: X509_REQ_get_X509_PUBKEY(request)) }
        guard X509_REQ_set_version(request, 0) == 1, X509_REQ_set_subject_name(request, subject) == 1,
            key.raw != nil || X509_REQ_set_pubkey(request, key.pointer) == 1,
            X509_REQ_add_extensions(request, X509_get0_extensions(holder)) == 1
        else { throw CryptoError("OpenSSL cannot create the CSR") }
    }

    /// RSASSA-PSS-params (RFC 4055) with one hash of SHA-2, and a salt as long as its digest.
    private static func pssParameters(_ hash: HashAlgorithm) throws(CryptoError) -> [UInt8] {
        guard [.sha256, .sha384, .sha512].contains(hash) else {
            throw CryptoError("CAs reject PSS with \(hash.rawValue)")
        }
        let identifier = Array(DigestInfo.prefix(hash).dropFirst(2).dropLast(2))
        let mgf1: [UInt8] = [0xA1, 0x1C, 0x30, 0x1A, 0x06, 0x09, 0x2A, 0x86, 0x48, 0x86, 0xF7, 0x0D, 1, 1, 8]
        let salt: [UInt8] = [0xA2, 3, 2, 1, UInt8(clamping: hash.length)]
        return [[0x30, 0x34, 0xA0, 0x0F], identifier, mgf1, identifier, salt].flatMap(\.self)
    }

    private static func attach(
        _ signature: [UInt8], _ scheme: SigningAlgorithm, _ identifier: String, to request: OpaquePointer
    ) throws(CryptoError) {
        guard let algorithm = X509_ALGOR_new() else { throw CryptoError("out of memory") }
        defer { X509_ALGOR_free(algorithm) }
        var parameter: (type: Int32, value: UnsafeMutableRawPointer?) = (V_ASN1_UNDEF, nil)
        if case .rsaPKCS1 = scheme { parameter.type = V_ASN1_NULL }
        if case .rsaPSS(let hash, _) = scheme {
            parameter = (V_ASN1_SEQUENCE, .init(try ASN1String.make(V_ASN1_SEQUENCE, try pssParameters(hash))))
        }
        guard let object = OBJ_txt2obj(identifier, 0),
            X509_ALGOR_set0(algorithm, object, parameter.type, parameter.value) == 1,
            X509_REQ_set1_signature_algo(request, algorithm) == 1
        else { throw CryptoError("OpenSSL cannot create the CSR") }
        // OpenSSL drops trailing zero bits, unless it has decoded the string with its count of unused ones.
        var der = try DEROctetString.encode([0] + signature)
        der[0] = UInt8(V_ASN1_BIT_STRING)
        let bits = der.withUnsafeBufferPointer { buffer in
            var next = buffer.baseAddress
            return d2i_ASN1_BIT_STRING(nil, &next, buffer.count)
        }
        guard let bits else { throw CryptoError("OpenSSL cannot create the CSR") }
        X509_REQ_set0_signature(request, bits)
    }
}
