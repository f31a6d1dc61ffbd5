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
    /// A self-signed server certificate that is valid for 90 days.
    package func certificate(from start: Timestamp, name: String = "www.example.com") throws -> Certificate {
        try CertificateDraft(
            serialNumber: CertificateDraft.serialNumber(bytes: 8, in: context), subject: [.commonName(name)],
            notBefore: start.seconds, notAfter: start.seconds + 90 * day,
            publicKey: PublicKey(subjectPublicKeyInfo: subjectPublicKeyInfo(), in: context),
            extensions: [.isNoAuthority, .alternativeNames([.dns(name)], isCritical: false)]
        ).signed(by: self, .sha256, issuer: nil, in: context)
    }
}
