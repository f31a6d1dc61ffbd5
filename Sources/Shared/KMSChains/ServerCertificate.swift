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

    /// - Throws: `ChainProblem` when `chain` is empty or cannot be read.
    package init(_ chain: [Certificate], rules: CertificateRules) throws {
        guard let first = chain.first else {
            throw ChainProblem(.unusable, "there is no certificate", remedy: "Import one.")
        }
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
    /// - Throws: `ChainProblem` that says why not.
    package func check(host: String?) throws {
        for (index, certificate) in chain.enumerated() { try rules.checkDates(certificate, Self.name(index)) }
        if let host, try !chain[0].covers(host: host, acceptsCommonName: rules.acceptsCommonName, in: rules.context) {
            throw ChainProblem(
                .unusable, "the certificate is not for this host: it has no such subject alternative name",
                remedy: "Specify the host's own certificate, or have one issued with this name.")
        }
        try checkKey()
        for (index, certificate) in chain.enumerated() { try rules.checkStrength(certificate, Self.name(index)) }
        guard try chain[0].allows(rules.purpose, in: rules.context) else {
            let role = rules.purpose == .serverAuthentication ? "server" : "client"
            throw ChainProblem(
                .unusable, "the certificate is not for TLS \(role)s: its (extended) key usage forbids it",
                remedy: "Use a certificate for \(role) authentication.")
        }
        guard try chain[0].allowsSignatures(in: rules.context) else {
            throw ChainProblem(
                .unusable, "the certificate's key usage lacks digitalSignature, which TLS 1.3 and ECDHE need",
                remedy: "Have the CA issue a certificate with the key usage digitalSignature.")
        }
        for path in try paths() {
            guard let top = path.dropFirst().last,
                try chain[0].objection(trusting: top, through: path, for: rules.purpose, in: rules.context) != nil
            else { continue }
            throw ChainProblem(
                .unusable, "the constraints of an intermediate do not permit the certificate",
                remedy: "Use a CA that can issue server certificates for these names. `openssl verify` has the details."
            )
        }
    }

    /// The paths from the leaf. A certificate that did not issue the one before it branches off at an earlier one.
    private func paths() throws -> [[Certificate]] {
        var paths: [[Certificate]] = [[chain[0]]]
        for (index, issuer) in chain.enumerated().dropFirst() {
            if try chain[index - 1].isIssued(by: issuer, in: rules.context) {
                paths[paths.count - 1].append(issuer)
                continue
            }
            guard let start = try paths.compactMap({ try part(of: $0, below: issuer) }).last else {
                throw ChainProblem(
                    .unusable, "the chain is not in order: certificate \(index + 1) did not issue certificate \(index)",
                    remedy: "List the server's certificate first, then the one that issued it, and so on.")
            }
            paths.append(start + [issuer])
        }
        return paths
    }

    /// The path up to the certificate that `issuer` issued; nil if it issued none of them.
    private func part(of path: [Certificate], below issuer: Certificate) throws -> [Certificate]? {
        try path.firstIndex { try $0.isIssued(by: issuer, in: rules.context) }.map { Array(path[...$0]) }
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
            throw ChainProblem(
                .unusable, "TLS servers cannot use a key on the curve \(curve.rawValue)",
                remedy: "Use RSA, P-256, P-384, P-521 or Ed25519.")
        }
    }

    package var isNearEnd: Bool { Expiry.polling.isPassed(by: validity, at: rules.now) }

    /// Seconds until it ends; not less than 0.
    package var remaining: Int { Int(clamping: max(0, validity.upperBound - rules.now)) }

    /// Seconds until it is to be renewed: at two thirds of its lifetime, less up to a tenth, which differs from
    /// certificate to certificate, so that a hundred servers do not come at once. It is in the certificate's own hash, so
    /// that an agent that starts again comes to the same time.
    package var untilRenewal: Int { Int(clamping: max(0, renewalTime - rules.now)) }

    package var renewalTime: Int64 { chain[0].renewalTime(validity: validity) }

    /// A time in the window that the CA suggests. At least a quarter of the lifetime remains for retries and alerts.
    package func renewalTime(in window: ClosedRange<Int64>) -> Int64 {
        let latest = validity.upperBound - (validity.upperBound - validity.lowerBound) / 4
        return min(latest, window.lowerBound + chain[0].jitter(upTo: window.upperBound - window.lowerBound))
    }

    package func pem() throws -> [UInt8] { try chain.flatMap { try $0.pem() } }
}

extension CertificateChain {
    /// The same time as `ServerCertificate.renewalTime`, without parsing the certificate again.
    package var renewalTime: Int64 { leaf.renewalTime(validity: validity) }
}

extension Certificate {
    fileprivate func renewalTime(validity: ClosedRange<Int64>) -> Int64 {
        let length = validity.upperBound - validity.lowerBound
        return validity.lowerBound + length * 2 / 3 - jitter(upTo: length / 10)
    }

    fileprivate func jitter(upTo seconds: Int64) -> Int64 { seconds * Int64(checkValue.first ?? 0) / 256 }
}
