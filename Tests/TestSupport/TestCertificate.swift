// SPDX-License-Identifier: Apache-2.0
import KMSModel
import KMSSupport
import OpenSSLCrypto

package let day: Int64 = 86_400

extension ManualClock {
    /// The clock as wall time. It starts in 2001, so code that reads the system's clock instead fails.
    package var time: Timestamp { Timestamp(seconds: 1_000_000_000 + Int64(now / 1_000_000_000)) }

    package func advance(days: Int) { advance(seconds: days * 86_400) }
}

extension PrivateKey {
    /// A server certificate, by default self-signed and valid for 90 days.
    package func certificate(
        from start: Timestamp, names: [String] = ["www.example.com"], lifetime: Int64 = 90 * day, by ca: TestCA? = nil,
        extensions: [CertificateExtension] = [], hash: HashAlgorithm = .sha256
    ) throws -> Certificate {
        try certificate(
            names[0], start.seconds...start.seconds + lifetime,
            [.isNoAuthority, .alternativeNames(names.map { .dns($0) })] + extensions, ca, hash)
    }

    fileprivate func certificate(
        _ name: String, _ validity: ClosedRange<Int64>, _ extensions: [CertificateExtension], _ ca: TestCA?,
        _ hash: HashAlgorithm = .sha256
    ) throws -> Certificate {
        let issuer = try ca?.certificate.subjectKeyIdentifier(in: context)
        return try CertificateDraft(
            serialNumber: CertificateDraft.serialNumber(bytes: 8, in: context), subject: [.commonName(name)],
            notBefore: validity.lowerBound, notAfter: validity.upperBound,
            publicKey: PublicKey(subjectPublicKeyInfo: subjectPublicKeyInfo(), in: context),
            extensions: extensions + (issuer.map { [.authorityKeyIdentifier($0)] } ?? [])
        ).signed(by: ca?.key ?? self, hash, issuer: ca?.certificate, in: context)
    }
}

/// A CA that issues server certificates itself. By default it is a root.
package struct TestCA {
    package let key: PrivateKey
    package let certificate: Certificate

    package init(key: PrivateKey, certificate: Certificate) { (self.key, self.certificate) = (key, certificate) }

    /// - Parameter key: the key of another CA, for a cross-certificate.
    package init(_ name: String, by issuer: TestCA? = nil, key: PrivateKey? = nil, until end: Int64 = 4_000_000_000)
        throws
    {
        self.key = try key ?? PrivateKey.generateEC(.nistP256, in: TestContext.get())
        certificate = try self.key.certificate(name, 0...end, [.isAuthority, .subjectKeyIdentifier], issuer)
    }
}
