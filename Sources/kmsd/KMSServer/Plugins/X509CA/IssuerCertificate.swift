internal import FortanixAPI
internal import FoundationEssentials
internal import KMSStore
internal import OpenSSLCrypto

/// The CA's certificate, after all that a certificate below it depends on has been checked.
///
/// What a CA may certify at all is checked here: that it is one, that its key usage has keyCertSign, its validity, its
/// name constraints and extended key usage. Its path length limits the CAs below it, and this plugin makes none. The
/// limits of CAs above it are not known here.
struct IssuerCertificate: Sendable {
    let certificate: Certificate

    /// In seconds since 1970.
    private let validity: ClosedRange<Int64>
    private let context: LibraryContext

    init(_ object: Sobject, key: IssuingKey, in context: LibraryContext) throws(KMSError) {
        guard object.objType == .certificate, let der = object.value else {
            throw .badRequest("Field \"issuer_cert\": the object is not a certificate; specify the CA certificate")
        }
        do {
            certificate = try Certificate(der: Array(der), in: context)

            validity = try certificate.validity(in: context)
            self.context = context
            switch try certificate.barToIssuing(in: context) {
            case nil: break
            case .constraints?:
                throw KMSError.badRequest(
                    "Field \"issuer_cert\": the certificate is not a CA's; one with basicConstraints CA:TRUE is needed")
            case .keyUsage?:
                throw KMSError.badRequest(
                    "Field \"issuer_cert\": the certificate may not issue others: its key usage lacks keyCertSign")
            }
            let own = try PublicKey(subjectPublicKeyInfo: certificate.subjectPublicKeyInfo, in: context)
            guard try own.subjectPublicKeyInfo() == key.publicKey.subjectPublicKeyInfo() else {
                throw KMSError.badRequest(
                    "Field \"issuer_cert\": the certificate does not match \"issuer_key\"; "
                        + "specify the key and certificate of the same CA")
            }
        } catch let error as KMSError {
            throw error
        } catch {
            throw .badRequest("Field \"issuer_cert\": the certificate cannot be read; import it again, as DER")
        }
    }

    /// Refuses a certificate that verifiers would refuse although they trust the CA.
    ///
    /// - Parameter purposes: those of its extended key usage.
    func check(_ issued: Certificate, for purposes: [Certificate.Purpose]) throws {
        // A fault in the signing must not leave the house (RSA-CRT).
        guard try issued.isIssued(by: certificate, in: context) else { throw KMSError.internalError }
        for purpose in purposes.isEmpty ? [nil] : purposes.map(Optional.some) {
            switch try issued.objection(trusting: certificate, for: purpose, in: context) {
            case nil: continue
            case .name?:
                throw KMSError.badRequest(
                    "Fields \"subject_dn\", \"dns_names\", \"ip_addresses\": the CA's name constraints do not allow all of "
                        + "these names; ask for others, or leave the extension out of the CA certificate")
            case .purpose?:
                throw KMSError.badRequest(
                    "Field \"extended_key_usage\": it conflicts with \"key_usage\", or the CA's own extended key usage "
                        + "does not allow it")
            case .other(let reason)?:
                throw KMSError.badRequest(
                    "Field \"issuer_cert\": verifiers would reject the certificates it issues: \(reason)")
            }
        }
    }

    /// When a certificate of this lifetime ends, in seconds since 1970.
    ///
    /// - Parameters:
    ///   - lifetime: in seconds, 1 or more.
    ///   - now: the certificate's beginning.
    func end(of lifetime: Int, from now: Int64) throws(KMSError) -> Int64 {
        guard validity.lowerBound <= now else {
            throw .badRequest("Field \"issuer_cert\": the CA certificate is not valid yet; check the server's clock")
        }
        guard validity.upperBound > now else {
            throw .badRequest("Field \"issuer_cert\": the CA certificate has expired; import a renewed one")
        }
        let left = validity.upperBound - now
        guard lifetime <= left else {
            throw .badRequest(
                "Field \"cert_lifetime\": the certificate would outlive its CA certificate, "
                    + "which expires in \(left) s; request a shorter lifetime or renew the CA certificate")
        }
        return now + Int64(lifetime)
    }
}
