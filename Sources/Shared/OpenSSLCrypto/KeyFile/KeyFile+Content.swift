internal import COpenSSL
internal import KMSSupport

extension KeyFile {
    /// Takes in what is in a DER object; false when it has nothing to do with keys.
    ///
    /// - Parameter label: of the PEM block that it comes from.
    mutating func add(_ padded: Secret, label: String = "", in context: LibraryContext) -> Bool {
        let der = context.asDefault { ParsedDER.withoutPadding(padded) }
        if let certificate = KeyFile.certificate(der, label: label, in: context) {
            certificates.append(certificate)
            if label == PEM_STRING_X509_TRUSTED, certificate.count < der.count {
                trustSettings[certificate] = der.withBytes { Array($0) }
            }
        } else if KeyFile.isEncryptedKey(der, in: context) {
            locked.append(.key(der))
        } else if PKCS12File.isOne(der, in: context) {
            isPKCS12 = true
            locked.append(.pkcs12(der))
        } else if let found = KeyFile.signedDataCertificates(der, in: context) {
            certificates += found
        } else if let key = FoundKey(der, in: context) {
            privateKeys.append(key)
        } else if let key = KeyFile.publicKey(der, label: label, in: context) {
            publicKeys.append(key)
        } else if let subject = KeyFile.requestedSubject(der, in: context) {
            requests.append(subject)
        } else {
            return false
        }
        return true
    }

    /// A `TRUSTED CERTIFICATE` has OpenSSL's trust settings behind the certificate.
    private static func certificate(_ der: Secret, label: String, in context: LibraryContext) -> [UInt8]? {
        if label == PEM_STRING_X509, context.parsedCertificates != nil {
            let bytes = der.withBytes { Array($0) }
            return try? Certificate.withParsed(bytes, in: context) { _ in bytes }
        }
        let count = context.asDefault {
            der.withBytes { buffer -> Int? in
                var next = buffer.bytes
                guard let certificate = d2i_X509(nil, &next, buffer.count) else { return nil }
                X509_free(certificate)
                return next.flatMap { next in buffer.bytes.map { next - $0 } }
            }
        }
        guard let count, count == der.count || label == PEM_STRING_X509_TRUSTED else { return nil }
        return der.withBytes { Array($0.prefix(count)) }
    }

    private static func isEncryptedKey(_ der: Secret, in context: LibraryContext) -> Bool {
        ParsedDER.with(der, in: context, { d2i_X509_SIG(nil, $0, $1) }, free: { X509_SIG_free($0) }) { _ in true }
            ?? false
    }

    /// Of PKCS #7 signed data, whatever is signed; Windows' .p7b files sign nothing.
    private static func signedDataCertificates(_ der: Secret, in context: LibraryContext) -> [[UInt8]]? {
        ParsedDER.with(der, in: context, { d2i_PKCS7(nil, $0, $1) }, free: { PKCS7_free($0) }) { message in
            guard OBJ_obj2nid(message.pointee.type) == NID_pkcs7_signed else { return nil }
            let certificates = message.pointee.d.sign?.pointee.cert
            return (0..<max(0, OPENSSL_sk_num(certificates))).compactMap { index in
                OPENSSL_sk_value(certificates, index).flatMap { certificate in
                    try? DER.encode("a certificate") { i2d_X509(OpaquePointer(certificate), $0) }
                }
            }
        }
    }

    /// SubjectPublicKeyInfo. PKCS #1's form is two numbers, which may be anything, so that it needs its label.
    private static func publicKey(_ der: Secret, label: String, in context: LibraryContext) -> [UInt8]? {
        let isPKCS1 = label == PEM_STRING_RSA_PUBLIC
        return ParsedDER.with(
            der, in: context,
            { isPKCS1 ? d2i_PublicKey(EVP_PKEY_RSA, nil, $0, $1) : d2i_PUBKEY_ex(nil, $0, $1, context.pointer, nil) },
            free: { EVP_PKEY_free($0) }
        ) { key in
            try? KeyEncoding.encode(key) { i2d_PUBKEY($0, $1) }
        } ?? context.missingAlgorithm(ofPublicKey: der).map { _ in der.withBytes { Array($0) } }
    }

    private static func requestedSubject(_ der: Secret, in context: LibraryContext) -> String? {
        ParsedDER.with(der, in: context, { d2i_X509_REQ(nil, $0, $1) }, free: { X509_REQ_free($0) }) { request in
            Certificate.text(ofName: X509_REQ_get_subject_name(request)) ?? ""
        }
    }
}
