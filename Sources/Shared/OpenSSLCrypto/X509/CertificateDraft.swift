internal import COpenSSL
package import KMSModel

/// What a new certificate says, before its issuer signs it.
package struct CertificateDraft: Sendable {
    /// Big-endian and positive.
    package var serialNumber: [UInt8]
    package var subject: [NameAttribute]
    /// In seconds since 1970.
    package var notBefore: Int64
    package var notAfter: Int64
    package var publicKey: PublicKey
    /// In their order in the certificate.
    package var extensions: [CertificateExtension]
    /// A root whose subject and extensions take the place of those above, byte by byte.
    var predecessor: Certificate?

    package init(
        serialNumber: [UInt8], subject: [NameAttribute], notBefore: Int64, notAfter: Int64, publicKey: PublicKey,
        extensions: [CertificateExtension]
    ) {
        self.serialNumber = serialNumber
        self.subject = subject
        self.notBefore = notBefore
        self.notAfter = notAfter
        self.publicKey = publicKey
        self.extensions = extensions
    }

    /// A random serial number: positive, and always of the same length.
    package static func serialNumber(bytes count: Int, in context: LibraryContext) throws(CryptoError) -> [UInt8] {
        var bytes = try Random.bytes(count, in: context)
        if let first = bytes.first { bytes[0] = first & 0x7F | 0x40 }
        return bytes
    }

    /// The certificate, version 3.
    ///
    /// - Parameters:
    ///   - issuer: whose subject becomes the issuer's name, byte by byte; nil: the certificate is its own issuer's.
    ///   - hash: nil for keys that sign messages (Ed25519).
    package func signed(
        by key: PrivateKey, _ hash: HashAlgorithm?, issuer: Certificate?, in context: LibraryContext
    ) throws(CryptoError) -> Certificate {
        let method = hash.flatMap { context.digest($0) }
        if let hash, method == nil { throw CryptoError("OpenSSL has no digest \(hash.rawValue)") }
        let certificate = try unsigned(issuer: issuer, in: context)
        defer { X509_free(certificate) }
        guard context.asDefault({ X509_sign(certificate, key.pointer, method) }) > 0 else {
            throw CryptoError("OpenSSL cannot sign a certificate with this key")
        }
        return try Certificate(der: DER.encode("the certificate") { i2d_X509(certificate, $0) }, in: context)
    }

    /// The same with a key that signs elsewhere.
    ///
    /// - Parameters:
    ///   - rsa: the algorithm for an RSA key that does not allow the usual one.
    ///   - sign: signs a digest, or the message itself if the algorithm has no hash.
    package func signed(
        byKey key: PublicKey, rsa: SigningAlgorithm?, issuer: Certificate?, in context: LibraryContext,
        sign: ([UInt8], SigningAlgorithm) throws -> [UInt8]
    ) throws -> Certificate {
        let signature = try RemoteSignature(by: key, rsa: rsa)
        let certificate = try unsigned(issuer: issuer, in: context)
        defer { X509_free(certificate) }
        let identifier = try signature.identifier()
        defer { X509_ALGOR_free(identifier) }
        // Unlike a CSR, a certificate has no setters for these fields.
        var field: UnsafePointer<ASN1_BIT_STRING>?
        var outer: UnsafePointer<X509_ALGOR>?
        X509_get0_signature(&field, &outer, certificate)
        for algorithm in [X509_get0_tbs_sigalg(certificate), outer] {
            try Self.check(X509_ALGOR_copy(.init(mutating: algorithm), identifier))
        }
        let bits = try signature.bits(of: DER.encode("the certificate") { i2d_re_X509_tbs(certificate, $0) }, by: sign)
        defer { ASN1_STRING_free(bits) }
        try Self.check(ASN1_STRING_copy(.init(mutating: field), bits))
        return try Certificate(der: DER.encode("the certificate") { i2d_X509(certificate, $0) }, in: context)
    }

    /// An X509 that the caller frees.
    private func unsigned(issuer: Certificate?, in context: LibraryContext) throws(CryptoError) -> OpaquePointer {
        guard let certificate = X509_new_ex(context.pointer, nil) else { throw CryptoError("out of memory") }
        do throws(CryptoError) {
            try context.asDefault { () throws(CryptoError) in
                try fill(certificate)
                if let predecessor {
                    try Certificate.withParsed(predecessor.der, in: context) { (old) throws(CryptoError) in
                        try Self.copyIdentity(of: old, to: certificate)
                    }
                }
                if let issuer {
                    try Certificate.withParsed(issuer.der, in: context) { (issuer) throws(CryptoError) in
                        try Self.check(X509_set_issuer_name(certificate, X509_get_subject_name(issuer)))
                    }
                } else {
                    try Self.check(X509_set_issuer_name(certificate, X509_get_subject_name(certificate)))
                }
                for part in extensions { try part.add(to: certificate, in: context) }
            }
        } catch {
            X509_free(certificate)
            throw error
        }
        return certificate
    }

    private func fill(_ certificate: OpaquePointer) throws(CryptoError) {
        let number = try BigNumber(serialNumber)
        let serial = BN_to_ASN1_INTEGER(number.pointer, nil)
        defer { ASN1_INTEGER_free(serial) }
        let name = try NameAttribute.name(subject)
        defer { X509_NAME_free(name) }
        // Numbered from 0.
        try CertificateDraft.check(X509_set_version(certificate, 2))
        try CertificateDraft.check(X509_set_serialNumber(certificate, serial))
        try CertificateDraft.check(X509_set_subject_name(certificate, name))
        try CertificateDraft.check(X509_set_pubkey(certificate, publicKey.pointer))
        guard ASN1_TIME_set(X509_getm_notBefore(certificate), Int(notBefore)) != nil,
            ASN1_TIME_set(X509_getm_notAfter(certificate), Int(notAfter)) != nil
        else { throw CryptoError("the time is out of range for X.509") }
    }

    private static func copyIdentity(of old: OpaquePointer, to new: OpaquePointer) throws(CryptoError) {
        try check(X509_set_subject_name(new, X509_get_subject_name(old)))
        // A root needs no authority key identifier, and that can have the old serial number.
        let omitted = X509_get_ext_by_NID(old, NID_authority_key_identifier, -1)
        for index in 0..<X509_get_ext_count(old) where index != omitted {
            try check(X509_add_ext(new, X509_get_ext(old, index), -1))
        }
    }

    private static func check(_ result: Int32) throws(CryptoError) {
        guard result == 1 else { throw CryptoError("OpenSSL cannot create the certificate") }
    }
}
