// SPDX-License-Identifier: Apache-2.0
import FoundationEssentials
import KMSClient
import KMSModel
import KMSSupport
import OpenSSLCrypto

/// A public key as ACME sends it (RFC 7518, section 6).
struct JSONWebKey {
    let members: [String: String]
    let algorithmName: String
    private let key: PublicKey
    private let algorithm: SigningAlgorithm
    /// The bytes of each half of an ECDSA signature; nil for RSA.
    private let width: Int?

    /// The curves with which lego can sign.
    static let curves: [String: EllipticCurve] = ["P-256": .nistP256, "P-384": .nistP384]

    /// Returns nil for a key that lego cannot use.
    init?(_ key: PublicKey) throws {
        self.key = key
        switch try key.components() {
        case .rsa(let modulus, let exponent):
            members = ["e": Base64URL.text(exponent), "kty": "RSA", "n": Base64URL.text(modulus)]
            algorithmName = "RS256"
            algorithm = .rsaPKCS1(.sha256)
            width = nil
        case .ec(_, let point):
            let curve = try key.kind().curve
            guard let name = Self.curves.first(where: { $0.value == curve })?.key else { return nil }
            let x = Base64URL.text(Array(point.dropFirst().prefix(point.count / 2)))
            let y = Base64URL.text(Array(point.suffix(point.count / 2)))
            members = ["crv": name, "kty": "EC", "x": x, "y": y]
            algorithmName = curve == .nistP256 ? "ES256" : "ES384"
            algorithm = .ecdsa(curve == .nistP256 ? .sha256 : .sha384)
            width = point.count / 2
        case .seeded: return nil
        }
    }

    /// The thumbprint of RFC 7638, in base64url.
    func thumbprint(in context: LibraryContext) throws -> String {
        let encoder = JSONEncoder()
        encoder.outputFormatting = .sortedKeys
        return Base64URL.text(try Digest.hash(Array(encoder.encode(members)), .sha256, in: context))
    }

    /// Has a message signed elsewhere, and returns the signature in the form of a JWS.
    func signature(of message: [UInt8], by sign: ([UInt8], SigningAlgorithm) throws -> [UInt8]) throws -> [UInt8] {
        let signature = try key.signature(of: message, algorithm, by: sign)
        guard let width else { return signature }
        return try ECDSASignature.fixedWidth(der: signature, width: width)
    }
}
