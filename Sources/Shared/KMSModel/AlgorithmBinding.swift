// SPDX-License-Identifier: Apache-2.0

/// The only padding and hash that a KMS allows for a key.
///
/// It is not published as CKA_ALLOWED_MECHANISMS, because pkcs11-provider gives a key with only PSS mechanisms the type
/// RSA-PSS, which matches no ordinary certificate.
package struct AlgorithmBinding: Sendable, Hashable {
    package enum Scheme: String, Sendable {
        case pkcs1 = "PKCS#1 v1.5"
        case pss = "PSS"
        case oaep = "OAEP"
        case hmac = "HMAC"
    }

    package var scheme: Scheme
    /// nil allows any hash.
    package var hash: HashAlgorithm?
    /// The KMS's name of the algorithm.
    package var name: String?

    package init(_ scheme: Scheme, _ hash: HashAlgorithm?, name: String? = nil) {
        self.scheme = scheme
        self.hash = hash
        self.name = name
    }

    /// The request for a key that signs with any hash.
    package static var rawPKCS1: AlgorithmBinding { AlgorithmBinding(.pkcs1, nil, name: "raw") }

    /// Why the key cannot be used with this scheme and these hashes; nil if it can.
    package func obstacle(to scheme: Scheme, _ hashes: [HashAlgorithm]) -> String? {
        if scheme == self.scheme, hashes.allSatisfy({ $0 == hash ?? $0 }) { return nil }
        let wanted = Set(hashes).count == 1 ? hashes.first.map { " with \($0.rawValue)" } : nil
        return "the program asks for \(scheme.rawValue)\(wanted ?? ""), but \(limit)"
    }

    private var limit: String {
        "its algorithm\(name.map { " \($0)" } ?? "") allows only \(scheme.rawValue)"
            + (hash.map { " with \($0.rawValue)" } ?? "")
    }

    package var explanation: String { limit + (nginxDirectives.map { "; NGINX needs: \($0)" } ?? "") }

    /// What helps a program that has asked for `wanted`.
    package func remedy(for wanted: Scheme) -> String {
        guard let nginxDirectives, wanted == .pkcs1 || wanted == .pss else { return "Use a key with that algorithm." }
        let key =
            wanted == .pss
            ? "TLS 1.3 needs a key from --padding pss."
            : "Code signing and SSH need a PKCS #1 key: kmsctl key generate --padding raw-pkcs1."
        return "\(key) If the program is NGINX, it can keep this key with: \(nginxDirectives)"
    }

    /// A signature algorithm that the key allows.
    package var signingAlgorithm: SigningAlgorithm? {
        switch scheme {
        case .pkcs1: .rsaPKCS1(hash ?? .sha256)
        case .pss: .rsaPSS(hash ?? .sha256, mgf: hash ?? .sha256)
        case .oaep, .hmac: nil
        }
    }

    /// The lines of a server block with this key. OpenSSL chooses the signature scheme without asking the key.
    package var nginxDirectives: String? {
        let hash = (hash ?? .sha256).rawValue
        return switch scheme {
        case .pkcs1: "ssl_conf_command SignatureAlgorithms RSA+\(hash); ssl_protocols TLSv1.2;"
        case .pss: "ssl_conf_command SignatureAlgorithms rsa_pss_rsae_\(hash.lowercased());"
        case .oaep, .hmac: nil
        }
    }
}
