// SPDX-License-Identifier: Apache-2.0
internal import COpenSSL
internal import KMSSupport

/// A self-signed CA certificate can be renewed with the same name and key. Both versions then verify the same certificates.
extension Certificate {
    /// How long before its expiry kmsd renews its CA certificate, in seconds.
    package static var caRenewalPeriod: Int64 { 1_096 * 86_400 }

    /// A copy with another serial number and validity.
    package func renewed(
        serialNumber: [UInt8], validity: ClosedRange<Int64>, by key: PrivateKey, in context: LibraryContext
    ) throws(CryptoError) -> Certificate {
        let number: BigNumber = try BigNumber(serialNumber)
        let serial: ASN1MutableStringPointer? = BN_to_ASN1_INTEGER(number.pointer, nil)
        defer { ASN1_INTEGER_free(serial) }
        let renewed: [UInt8] = try Certificate.withParsed(der, in: context) { (certificate) throws(CryptoError) in
            try context.asDefault { () throws(CryptoError) in
                guard X509_set_serialNumber(certificate, serial) == 1,
                    ASN1_TIME_set(X509_getm_notBefore(certificate), Int(validity.lowerBound)) != nil,
                    ASN1_TIME_set(X509_getm_notAfter(certificate), Int(validity.upperBound)) != nil,
                    X509_sign(certificate, key.pointer, context.digest(.sha256)) > 0
                else { throw CryptoError("OpenSSL cannot renew the certificate") }
                return try DER.encode("the certificate") { i2d_X509(certificate, $0) }
            }
        }
        return try Certificate(der: renewed, in: context)
    }

    /// Whether the key of the CA certificate `old` has signed this one, as its own with a longer validity.
    package func renews(_ old: Certificate, in context: LibraryContext) -> Bool {
        guard isAuthority, old.isAuthority, subject == old.subject, subjectPublicKeyInfo == old.subjectPublicKeyInfo,
            let new = try? validity(in: context), let former = try? old.validity(in: context)
        else { return false }
        let isLonger: Bool = new != former && new.lowerBound <= former.lowerBound && new.upperBound >= former.upperBound
        return isLonger && (try? isIssued(by: old, in: context)) == true
    }

    /// The text of a CA file, with this certificate in place of the one that it renews.
    ///
    /// - Returns: nil if the file has no such certificate in PEM form.
    package func replacingPredecessor(in text: [UInt8], in context: LibraryContext) -> [UInt8]? {
        for block in (try? PEM.blocks(in: Secret(text))) ?? [] where block.label == "CERTIFICATE" {
            guard let old = try? block.content?.withBytes({ try Certificate(der: Array($0), in: context) }),
                renews(old, in: context), let new = try? pem()
            else { continue }
            return Array(text[..<block.range.lowerBound]) + new.dropLast() + text[block.range.upperBound...]
        }
        return nil
    }

    /// The readable certificates of a file's content.
    package static func all(in bytes: [UInt8], in context: LibraryContext) -> [Certificate] {
        let found: [[UInt8]] = (try? KeyFile.withCertificates(Secret(bytes), in: context).certificates) ?? []
        return found.compactMap { try? Certificate(der: $0, in: context) }
    }
}
