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
        let der = try context.asDefault { () throws(CryptoError) in
            guard let certificate = X509_new_ex(context.pointer, nil) else { throw CryptoError("out of memory") }
            defer { X509_free(certificate) }
            try fill(certificate)
            if let issuer {
                try Certificate.withParsed(issuer.der, in: context) { (issuer) throws(CryptoError) in
                    try CertificateDraft.check(X509_set_issuer_name(certificate, X509_get_subject_name(issuer)))
                }
            } else {
                try CertificateDraft.check(X509_set_issuer_name(certificate, X509_get_subject_name(certificate)))
            }
            for part in extensions { try part.add(to: certificate, in: context) }
            guard X509_sign(certificate, key.pointer, method) > 0 else {
                throw CryptoError("OpenSSL cannot sign a certificate with this key")
            }
            return try DER.encode("the certificate") { i2d_X509(certificate, $0) }
        }
        return try Certificate(der: der, in: context)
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

    private static func check(_ result: Int32) throws(CryptoError) {
        guard result == 1 else { throw CryptoError("OpenSSL cannot create the certificate") }
    }
}
