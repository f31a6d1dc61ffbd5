import KMSModel
import OpenSSLCrypto

/// What people ask of a certificate first.
package struct CertificateFacts {
    package var subject: String
    /// From notBefore to notAfter, in seconds since 1970.
    package var validity: ClosedRange<Int64>
    package var publicKeyInfo: [UInt8]

    /// nil: this is no certificate.
    package init?(der: [UInt8]) {
        guard let context = try? ToolContext.get(), let certificate = try? Certificate(der: der, in: context),
            let subject = try? certificate.subjectText(in: context),
            let validity = try? certificate.validity(in: context)
        else { return nil }
        self.subject = subject
        self.validity = validity
        publicKeyInfo = certificate.subjectPublicKeyInfo
    }

    /// Why clients refuse it now; nil: for its dates they would not.
    package var objection: String? {
        let now = Timestamp.now.seconds
        if now > validity.upperBound { return "expired on \(Timestamp(seconds: validity.upperBound).rfc3339)" }
        if now < validity.lowerBound {
            return "is not valid before \(Timestamp(seconds: validity.lowerBound).rfc3339)"
        }
        return nil
    }
}
