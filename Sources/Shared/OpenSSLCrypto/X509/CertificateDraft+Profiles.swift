// SPDX-License-Identifier: Apache-2.0
/// The certificates that a CA issues, for kmsctl's CA and for kmsd's plugin.
extension CertificateDraft {
    /// The certificate of a server or a client.
    package init(
        of publicKey: PublicKey, subject: [NameAttribute], names: [AlternativeName],
        usages: [CertificateExtension.KeyUsage], purposes: [OID], validity: ClosedRange<Int64>, issuer: Certificate,
        in context: LibraryContext
    ) throws(CryptoError) {
        var extensions: [CertificateExtension] = [.isNoAuthority, .keyUsage(usages), .subjectKeyIdentifier]
        if let identifier = try issuer.subjectKeyIdentifier(in: context) {
            extensions.append(.authorityKeyIdentifier(identifier))
        }
        if !purposes.isEmpty { extensions.append(.extendedKeyUsage(purposes)) }
        // Critical where the subject is empty (RFC 5280 section 4.2.1.6).
        if !names.isEmpty { extensions.append(.alternativeNames(names, isCritical: subject.isEmpty)) }
        try self.init(publicKey, subject, validity, extensions, context)
    }

    /// The certificate of a root CA.
    package init(
        ofAuthority publicKey: PublicKey, subject: [NameAttribute], validity: ClosedRange<Int64>,
        in context: LibraryContext
    ) throws(CryptoError) {
        try self.init(publicKey, subject, validity, CertificateExtension.ofAuthority + [.subjectKeyIdentifier], context)
    }

    /// The next certificate of a root, with its subject, key identifier and constraints.
    package init(renewing root: Certificate, validity: ClosedRange<Int64>, in context: LibraryContext)
        throws(CryptoError)
    {
        try self.init(
            PublicKey(subjectPublicKeyInfo: root.subjectPublicKeyInfo, in: context), [], validity, [], context)
        predecessor = root
    }

    private init(
        _ publicKey: PublicKey, _ subject: [NameAttribute], _ validity: ClosedRange<Int64>,
        _ extensions: [CertificateExtension], _ context: LibraryContext
    ) throws(CryptoError) {
        self.init(
            serialNumber: try Self.serialNumber(bytes: 16, in: context), subject: subject,
            notBefore: validity.lowerBound, notAfter: validity.upperBound, publicKey: publicKey, extensions: extensions)
    }
}
