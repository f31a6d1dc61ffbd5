package import GRDB
internal import KMSModel
internal import KMSSupport
package import OpenSSLCrypto

/// The private CA of a data directory. Clients trust its certificate (`ca.pem`); it signs the server's.
package struct CertificateAuthority: Sendable {
    package let identity: ServerIdentity

    package init(_ identity: ServerIdentity) { self.identity = identity }

    package static func make(in context: LibraryContext) throws(CryptoError) -> CertificateAuthority {
        let key = try PrivateKey.generateEC(.nistP256, in: context)
        let serial = try newSerialNumber(in: context)
        let now = Timestamp.now.seconds
        let draft = CertificateDraft(
            serialNumber: serial,
            // The serial number tells the CAs of several data directories apart.
            subject: [.commonName("kmsd CA \(Hex.text(serial.prefix(4)))")],
            notBefore: now - 3_600, notAfter: now + lifetime,
            publicKey: try PublicKey(subjectPublicKeyInfo: try key.subjectPublicKeyInfo(), in: context),
            extensions: [.isAuthority, .keyUsage([.keyCertSign, .cRLSign]), .subjectKeyIdentifier])
        let certificate = try draft.signed(by: key, .sha256, issuer: nil, in: context)
        return CertificateAuthority(try ServerIdentity(certificate: certificate, key: key))
    }

    private static var lifetime: Int64 { 3_652 * day }

    /// Whether it was renewed, so that clients may still have an earlier certificate.
    package var isRenewed: Bool { identity.notAfter - identity.notBefore > Self.lifetime + 3_600 }

    /// The CA with a new certificate, if it needs one: three years before its expiry, so that every client can get it.
    ///
    /// The validity only grows, so a wrong clock does no harm.
    package func renewedIfDue() throws(CryptoError) -> CertificateAuthority? {
        let now: Int64 = Timestamp.now.seconds
        guard identity.notAfter < now + Certificate.caRenewalPeriod || identity.isNotYetValid else { return nil }
        let context: LibraryContext = identity.key.context
        let certificate: Certificate = try identity.certificate.renewed(
            serialNumber: try Self.newSerialNumber(in: context),
            validity: min(identity.notBefore, now - 3_600)...max(identity.notAfter, now + Self.lifetime),
            by: identity.key, in: context)
        return CertificateAuthority(try ServerIdentity(certificate: certificate, key: identity.key))
    }

    /// Stores a renewed CA, and returns the event for the audit log.
    package func store(by engine: CryptoEngine, in db: Database) throws -> AuditEvent {
        try TLSIdentityStore.set(.authority, try identity.sealed(.authority, by: engine), in: db)
        let end: String = Timestamp(seconds: identity.notAfter).rfc3339
        return AuditEvent(system: "The CA certificate was renewed with the same key, until \(end)")
    }

    /// A server certificate for the names; `serve` renews it in time.
    ///
    /// - Parameter existingKey: the key to certify again, which clients may have pinned; nil generates one.
    package func issue(
        for names: ServerNames, existingKey: PrivateKey? = nil, days: Int = 730
    ) throws(CryptoError) -> ServerIdentity {
        let context = identity.key.context
        let key = if let existingKey { existingKey } else { try PrivateKey.generateEC(.nistP256, in: context) }
        let now = Timestamp.now.seconds
        let certificate = try sign(
            "kmsd", try PublicKey(subjectPublicKeyInfo: try key.subjectPublicKeyInfo(), in: context),
            notBefore: now - 3_600, notAfter: now + Int64(days) * day,
            [
                .isNoAuthority, .keyUsage([.digitalSignature]), .extendedKeyUsage([.serverAuthentication]),
                .alternativeNames(names.alternativeNames),
            ])
        return try ServerIdentity(certificate: certificate, key: key)
    }

    /// - Parameters:
    ///   - notAfter: or sooner, when the authority's own certificate ends.
    ///   - extensions: without the key identifiers, which follow them.
    func sign(
        _ commonName: String, _ publicKey: PublicKey, notBefore: Int64, notAfter: Int64,
        _ extensions: [CertificateExtension]
    ) throws(CryptoError) -> Certificate {
        let context = identity.key.context
        let own = try identity.certificate.subjectKeyIdentifier(in: context)
        let draft = CertificateDraft(
            serialNumber: try CertificateAuthority.newSerialNumber(in: context), subject: [.commonName(commonName)],
            notBefore: notBefore, notAfter: min(notAfter, identity.notAfter), publicKey: publicKey,
            extensions: extensions + [.subjectKeyIdentifier] + (own.map { [.authorityKeyIdentifier($0)] } ?? []))
        return try draft.signed(by: identity.key, .sha256, issuer: identity.certificate, in: context)
    }

    /// As long as X.509 allows.
    private static func newSerialNumber(in context: LibraryContext) throws(CryptoError) -> [UInt8] {
        try CertificateDraft.serialNumber(bytes: 20, in: context)
    }
}

/// Seconds.
private let day: Int64 = 86_400
