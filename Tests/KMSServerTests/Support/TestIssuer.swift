// SPDX-License-Identifier: Apache-2.0
import KMSModel
import KMSStore
import OpenSSLCrypto

/// A key with its certificate, which can issue others.
struct TestIssuer {
    let key: PrivateKey
    let certificate: Certificate

    /// - Parameter days: the validity, relative to now.
    init(
        _ name: String, _ extensions: [CertificateExtension], by issuer: TestIssuer? = nil,
        days: ClosedRange<Int64> = -1...30
    ) throws {
        let context = try ProcessContext.get()
        let now = Timestamp.now.seconds
        key = try PrivateKey.generateEC(.nistP256, in: context)
        certificate = try CertificateDraft(
            serialNumber: CertificateDraft.serialNumber(bytes: 8, in: context), subject: [.commonName(name)],
            notBefore: now + days.lowerBound * 86_400, notAfter: now + days.upperBound * 86_400,
            publicKey: PublicKey(subjectPublicKeyInfo: key.subjectPublicKeyInfo(), in: context), extensions: extensions
        ).signed(by: issuer?.key ?? key, .sha256, issuer: issuer?.certificate, in: context)
    }
}
