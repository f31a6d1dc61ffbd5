import CommandSupport
import FoundationEssentials
import KMSModel
import KMSSupport
import OpenSSLCrypto

/// A TLS server's certificate and those between it and the root, in the order in which clients want them.
package struct ServerCertificate {
    /// Never empty; the server's own is the first.
    package let chain: [Certificate]
    /// Of the server's own, in seconds since 1970.
    package let validity: ClosedRange<Int64>
    /// SHA-256 of the server's own, in hexadecimal digits.
    package let fingerprint: String
    private let publicKey: [UInt8]
    private let rules: CertificateRules

    /// - Throws: `CommandFailure` when `chain` is empty or cannot be read.
    package init(_ chain: [Certificate], rules: CertificateRules) throws {
        guard let first = chain.first else { throw CommandFailure(.data, "there is no certificate") }
        self.chain = chain
        self.rules = rules
        validity = try first.validity(in: rules.context)
        fingerprint = String(
            decoding: Hex.encode(try Digest.hash(first.der, .sha256, in: rules.context)), as: UTF8.self)
        publicKey = try Self.normal(first.subjectPublicKeyInfo, rules.context)
    }

    /// However the point of a curve is written.
    private static func normal(_ info: [UInt8], _ context: LibraryContext) throws -> [UInt8] {
        try PublicKey(subjectPublicKeyInfo: info, in: context).subjectPublicKeyInfo()
    }

    /// - Parameter info: DER SubjectPublicKeyInfo.
    package func isOf(publicKey info: [UInt8]) -> Bool {
        (try? Self.normal(info, rules.context)).map { $0 == publicKey } ?? false
    }

    package func isSame(as other: ServerCertificate) -> Bool { chain.map(\.der) == other.chain.map(\.der) }

    /// Whether NGINX would load it, and clients would accept it for `host` now.
    ///
    /// - Parameter host: nil accepts any names.
    /// - Throws: `CommandFailure` that says why not.
    package func check(host: String?) throws {
        for (index, certificate) in chain.enumerated() {
            let name = Self.name(index)
            let validity = try certificate.validity(in: rules.context)
            if rules.now > validity.upperBound {
                throw CommandFailure(
                    .data, "\(name) expired on \(Timestamp(seconds: validity.upperBound).rfc3339)",
                    remedy: "Import a renewed certificate into the KMS.")
            }
            if rules.now < validity.lowerBound {
                throw CommandFailure(
                    .data, "\(name) is not valid before \(Timestamp(seconds: validity.lowerBound).rfc3339)",
                    remedy: "Check the clock of this machine.")
            }
        }
        if let host, try !chain[0].covers(host: host, acceptsCommonName: rules.acceptsCommonName, in: rules.context) {
            throw CommandFailure(
                .data, "the certificate is not for this host: it has no such subject alternative name",
                remedy: "Specify the host's own certificate, or have one issued with this name.")
        }
        try checkKey()
        for (index, certificate) in chain.enumerated() { try rules.checkStrength(certificate, Self.name(index)) }
        guard try chain[0].isForServers(in: rules.context) else {
            throw CommandFailure(
                .data, "the certificate is not for TLS servers: its (extended) key usage forbids it",
                remedy: "Use a certificate for server authentication.")
        }
        for (index, pair) in zip(chain, chain.dropFirst()).enumerated() {
            guard try pair.0.isIssued(by: pair.1, in: rules.context) else {
                throw CommandFailure(
                    .data, "the chain is not in order: certificate \(index + 2) did not issue certificate \(index + 1)",
                    remedy: "List the server's certificate first, then the one that issued it, and so on.")
            }
        }
    }

    private static func name(_ index: Int) -> String {
        index == 0 ? "the certificate" : "certificate \(index + 1) of the chain"
    }

    /// The curves for which TLS has signatures that servers offer.
    private func checkKey() throws {
        let kind = try PublicKey(subjectPublicKeyInfo: publicKey, in: rules.context).kind()
        guard case .ec(let curve) = kind else { return }
        switch curve {
        case .nistP256, .nistP384, .nistP521, .ed25519, .ed448: break
        case .nistP224, .secP256K1, .x25519, .x448:
            throw CommandFailure(
                .data, "TLS servers cannot use a key on the curve \(curve.rawValue)",
                remedy: "Use RSA, P-256, P-384, P-521 or Ed25519.")
        }
    }

    /// When it ends so soon that somebody should care: within its last third, and 14 days at most.
    package var isNearEnd: Bool {
        let length = validity.upperBound - validity.lowerBound
        return validity.upperBound - rules.now < min(14 * 86_400, length / 3)
    }

    /// Seconds until it ends; not less than 0.
    package var remaining: Int { Int(clamping: max(0, validity.upperBound - rules.now)) }

    /// Seconds until it is to be renewed: at two thirds of its lifetime, less up to a tenth, which differs from
    /// certificate to certificate, so that a hundred servers do not come at once. It is in the certificate's own hash, so
    /// that an agent that starts again comes to the same time.
    package var untilRenewal: Int {
        let length = validity.upperBound - validity.lowerBound
        let jitter = length * Int64(chain[0].checkValue.first ?? 0) / 2_560
        return Int(clamping: max(0, validity.lowerBound + length * 2 / 3 - jitter - rules.now))
    }

    package func pem() throws -> [UInt8] { try chain.flatMap { try $0.pem() } }
}

/// By what certificates are judged.
package struct CertificateRules {
    package let context: LibraryContext
    /// Also a common name where there is no alternative name.
    var acceptsCommonName: Bool

    /// Seconds since 1970.
    package var now: Int64 { clock().seconds }
    private let clock: () -> Timestamp

    package init(acceptsCommonName: Bool = false, clock: @escaping () -> Timestamp = { .now }) throws {
        (context, self.acceptsCommonName, self.clock) = (try ToolContext.get(), acceptsCommonName, clock)
    }

    package static var newerOpenSSL: String { "Use a system with a newer OpenSSL, or a key and a CA of another type." }

    /// OpenSSL's security level 2, the default of Debian, Ubuntu and RHEL.
    private static var minSecurityBits: Int { 112 }

    /// - Parameter name: what the error calls the certificate.
    /// - Throws: `CommandFailure` if NGINX or its clients would refuse the certificate.
    package func checkStrength(_ certificate: Certificate, _ name: String) throws {
        if let obstacle = certificate.obstacle(in: context) {
            throw CommandFailure(
                .data, "\(name) is unusable on this machine: \(obstacle)", remedy: CertificateRules.newerOpenSSL)
        }
        let bits = try certificate.securityBits(in: context)
        guard bits.key >= Self.minSecurityBits else {
            throw CommandFailure(
                .data, "\(name) has a weak key, which NGINX refuses",
                remedy: "Replace it with a certificate for an RSA key of at least 2048 bits, or for a P-256 key.")
        }
        if let signature = bits.signature, signature < Self.minSecurityBits {
            throw CommandFailure(
                .data, "\(name) has a weak signature, such as SHA-1 or MD5, which NGINX or its clients refuse",
                remedy: "Replace it with a certificate that is signed with SHA-256 or stronger.")
        }
    }
}
