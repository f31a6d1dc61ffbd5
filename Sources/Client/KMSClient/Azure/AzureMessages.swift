// SPDX-License-Identifier: Apache-2.0
internal import FoundationEssentials
internal import KMSModel

struct AzureAttributes: Decodable {
    var enabled: Bool?
    var nbf: Int64?
    var exp: Int64?
    var created: Int64?
    var exportable: Bool?
}

/// A key version.
struct AzureKey: Decodable {
    /// A public JSON Web Key (RFC 7518 section 6).
    struct WebKey: Decodable {
        var kid: String
        var kty: String
        var key_ops: [String]?
        var n: String?
        var e: String?
        var crv: String?
        var x: String?
        var y: String?
    }

    var key: WebKey
    var attributes: AzureAttributes?
    var tags: [String: String]?
    /// True for the key of a certificate.
    var managed: Bool?
}

/// A page of keys or of versions.
struct AzureList: Decodable {
    struct Item: Decodable {
        var kid: String
        var attributes: AzureAttributes?
        var tags: [String: String]?
    }

    var value: [Item]
    var nextLink: String?
}

struct AzureCertificate: Decodable { var cer: Data? }

/// A signature or a plaintext.
struct AzureResult: Decodable { var value: SecretField }

struct AzureCurve {
    let curve: EllipticCurve
    let name: String
    let algorithm: String
    let hash: HashAlgorithm

    /// The length of a coordinate in bytes.
    var width: Int { (curve.bits + 7) / 8 }

    static var all: [AzureCurve] {
        [
            AzureCurve(curve: .nistP256, name: "P-256", algorithm: "ES256", hash: .sha256),
            AzureCurve(curve: .nistP384, name: "P-384", algorithm: "ES384", hash: .sha384),
            AzureCurve(curve: .nistP521, name: "P-521", algorithm: "ES512", hash: .sha512),
            AzureCurve(curve: .secP256K1, name: "P-256K", algorithm: "ES256K", hash: .sha256),
        ]
    }

    static func of(_ curve: EllipticCurve?) -> AzureCurve? { all.first { $0.curve == curve } }
}
