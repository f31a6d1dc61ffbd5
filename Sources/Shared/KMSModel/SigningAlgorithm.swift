/// A signature scheme with its digest, independent of any KMS's spelling. Backends and the embedded KMS switch over it
/// without `default`, so the compiler lists what a new case needs.
package enum SigningAlgorithm: Sendable, Hashable {
    case rsaPKCS1(HashAlgorithm)
    /// The salt is as long as the digest; `mgf` is MGF1's hash.
    case rsaPSS(HashAlgorithm, mgf: HashAlgorithm)
    case ecdsa(HashAlgorithm)
    /// Ed25519 or Ed448 (RFC 8032), pure: it signs messages and not digests.
    case eddsa
    /// Hedged ML-DSA (FIPS 204). The input is μ. A short message comes with it, for a KMS that computes μ itself.
    case mldsa(Message?)

    package struct Message: Sendable, Hashable {
        package var bytes: [UInt8] = []
        package let context: [UInt8]

        package init(context: [UInt8]) { self.context = context }
    }

    /// The digest that is signed; nil if the caller chooses none.
    package var hash: HashAlgorithm? {
        switch self {
        case .rsaPKCS1(let hash), .rsaPSS(let hash, _), .ecdsa(let hash): hash
        case .eddsa, .mldsa: nil
        }
    }

    /// The family of its keys, its name in reports, and its name in the audit log, which must never change.
    private var row: (family: KeyFamily, name: String, label: String) {
        switch self {
        case .rsaPKCS1: (.rsa, "RSA PKCS#1 v1.5", "RSA PKCS1_V15")
        case .rsaPSS: (.rsa, "RSA-PSS", "RSA PSS")
        case .ecdsa: (.weierstrass, "ECDSA", "ECDSA")
        case .eddsa: (.edwards, "EdDSA", "EdDSA")
        case .mldsa: (.mldsa, "ML-DSA", "ML-DSA")
        }
    }

    package var family: KeyFamily { row.family }
    package var name: String { row.name }
    /// For the audit log.
    package var label: String { hash.map { "\(row.label) \($0.rawValue)" } ?? row.label }
}
