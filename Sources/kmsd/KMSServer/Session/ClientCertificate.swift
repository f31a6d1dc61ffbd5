internal import FortanixAPI
internal import FoundationEssentials
internal import KMSModel
internal import KMSStore
internal import OpenSSLCrypto

/// The certificate that a client has shown in the TLS handshake.
struct ClientCertificate: Sendable {
    private let certificate: Certificate
    private let context: LibraryContext

    /// nil for what is no certificate.
    init?(der: [UInt8], in context: LibraryContext) {
        guard let certificate = try? Certificate(der: der, in: context),
            PublicKey(ofCertificate: certificate.subjectPublicKeyInfo, in: context) != nil
        else { return nil }
        self.certificate = certificate
        self.context = context
    }

    /// One whose check costs what an app's costs: the certificate as if it were its own authority's.
    var ownAuthority: TrustedAuthority {
        TrustedAuthority(
            caCertificate: Data(certificate.der), subject: .name(CertificateSubject.pairs(certificate.subject)))
    }

    var isValidNow: Bool {
        (try? certificate.validity(in: context))?.contains(Timestamp.now.seconds) ?? false
    }

    /// Whether it is one of the authority's for the app: signed by it, valid now, not for other purposes than to prove
    /// a client's identity, and about the subject that the app was given.
    func belongs(to authority: TrustedAuthority) -> Bool {
        guard matches(authority.subject),
            let issuer = try? Certificate(der: Array(authority.caCertificate), in: context)
        else { return false }
        return (try? certificate.isOfClient(trusting: issuer, in: context)) ?? false
    }

    private func matches(_ subject: TrustedAuthority.Subject) -> Bool {
        switch subject {
        case .name(let pairs):
            return CertificateSubject.normalized(pairs) == CertificateSubject.normalized(certificate.subject)
        case .dnsName(let name):
            return alternativeNames.contains { alternative in
                guard case .dns(let found) = alternative else { return false }
                return CertificateSubject.folded(found) == CertificateSubject.folded(name)
            }
        case .address(let text):
            guard let bytes = ServerIdentity.address(text) else { return false }
            return alternativeNames.contains(.address(bytes))
        }
    }

    private var alternativeNames: [AlternativeName] { (try? certificate.alternativeNames(in: context)) ?? [] }
}
