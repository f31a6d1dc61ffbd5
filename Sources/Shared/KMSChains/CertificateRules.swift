// SPDX-License-Identifier: Apache-2.0
import KMSModel
import OpenSSLCrypto

/// The clock, trust store and minimum strength by which certificates are judged.
package struct CertificateRules {
    package let context: LibraryContext
    /// Also a common name where there is no alternative name.
    var acceptsCommonName: Bool

    /// What the certificates are for.
    package var purpose: Certificate.Purpose = .serverAuthentication

    /// Seconds since 1970.
    package var now: Int64 { clock().seconds + clockCorrection }
    /// The seconds by which the clock is known to be slow.
    package var clockCorrection: Int64 = 0
    private let clock: () -> Timestamp

    let anchors: TrustAnchors

    /// - Parameter anchors: nil for the system's trust store.
    package init(
        in context: LibraryContext, acceptsCommonName: Bool = false, anchors: TrustAnchors? = nil,
        clock: @escaping () -> Timestamp = { .now }
    ) {
        (self.context, self.acceptsCommonName, self.clock) = (context, acceptsCommonName, clock)
        self.anchors = anchors ?? TrustAnchors(in: context)
    }

    /// The same rules for a TLS client's certificates, or for a server's.
    package func forClient(_ isClient: Bool) -> CertificateRules {
        var rules = self
        rules.purpose = isClient ? .clientAuthentication : .serverAuthentication
        return rules
    }

    func checkDates(_ certificate: Certificate, _ name: String) throws {
        let validity = try certificate.validity(in: context)
        if now > validity.upperBound {
            throw ChainProblem(
                .expired, "\(name) expired on \(Timestamp(seconds: validity.upperBound).rfc3339)",
                remedy: "Import a renewed certificate into the KMS.")
        }
        if now < validity.lowerBound {
            throw ChainProblem(
                .notYetValid, "\(name) is not valid before \(Timestamp(seconds: validity.lowerBound).rfc3339)",
                remedy: "Check the clock of this machine, or wait until then.")
        }
    }

    package static var newerOpenSSL: String { "Use a system with a newer OpenSSL, or a key and a CA of another type." }

    /// OpenSSL's security level 2, the default of Debian, Ubuntu and RHEL.
    private static var minSecurityBits: Int { 112 }

    /// - Parameter name: what the error calls the certificate.
    /// - Throws: `ChainProblem` if NGINX or its clients would refuse the certificate.
    package func checkStrength(_ certificate: Certificate, _ name: String) throws {
        if let obstacle = certificate.obstacle(in: context) {
            throw ChainProblem(
                .unsupported, "\(name) is unusable on this machine: \(obstacle)", remedy: CertificateRules.newerOpenSSL)
        }
        let bits = try certificate.securityBits(in: context)
        guard bits.key >= Self.minSecurityBits else {
            throw ChainProblem(
                .unusable, "\(name) has a weak key, which NGINX refuses",
                remedy: "Replace it with a certificate for an RSA key of at least 2048 bits, or for a P-384 key.")
        }
        if let signature = bits.signature, signature < Self.minSecurityBits {
            throw ChainProblem(
                .unusable, "\(name) has a weak signature, such as SHA-1 or MD5, which NGINX or its clients refuse",
                remedy: "Replace it with a certificate that is signed with SHA-256 or stronger.")
        }
    }
}
