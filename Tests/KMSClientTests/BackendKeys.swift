// SPDX-License-Identifier: Apache-2.0
import FoundationEssentials
import KMSClient
import KMSModel
import KMSSupport
import OpenSSLCrypto
import TestSupport
import Testing

/// The keys that a scripted KMS describes, imports and wraps with.
struct BackendKeys {
    let context: LibraryContext
    let ec: PrivateKey
    let otherEC: PrivateKey
    let rsa: PrivateKey
    /// By their names in a JSON Web Key.
    let rsaNumbers: [String: [UInt8]]

    private static let shared = Result { try BackendKeys() }

    static func get() throws -> BackendKeys { try shared.get() }

    private init() throws {
        struct Vectors: Decodable { let keys: [String: [String: String]] }
        let file = URL(fileURLWithPath: #filePath).deletingLastPathComponent().path + "/../Vectors/rsa-oaep.json"
        let vectors = try JSONDecoder().decode(Vectors.self, from: Data(contentsOf: URL(fileURLWithPath: file)))
        let numbers = try #require(vectors.keys["rsa-2048"]).compactMapValues { Hex.decode($0.utf8) }
        func secret(_ name: String) -> Secret { Secret(numbers[name] ?? []) }
        let components = PrivateKey.RSA(
            modulus: numbers["n"] ?? [], publicExponent: numbers["e"] ?? [], privateExponent: secret("d"),
            prime1: secret("p"), prime2: secret("q"), exponent1: secret("dp"), exponent2: secret("dq"),
            coefficient: secret("qi"))
        context = try TestContext.get()
        ec = try PrivateKey.generateEC(.nistP256, in: context)
        otherEC = try PrivateKey.generateEC(.nistP256, in: context)
        rsa = try PrivateKey(.rsa(components), in: context)
        rsaNumbers = numbers
    }

    /// Undoes CKM_RSA_AES_KEY_WRAP for the RSA key.
    func unwrap(_ text: String) throws -> Secret {
        let bytes = try #require(Base64URL.decode(text.utf8))
        let key = try rsa.decrypt(Array(bytes.prefix(256)), padding: .oaep(hash: .sha256, mgf: .sha256))
        return try SymmetricCipher.decrypt(Array(bytes.dropFirst(256)), .aes, .kwp, key: key, iv: [], in: context)
    }

    /// The header and the claims of a JWT that the RSA key has signed.
    func verified(_ jwt: Substring) throws -> (header: JSON, claims: JSON) {
        let parts = jwt.split(separator: ".").map { Base64URL.decode($0.utf8) ?? [] }
        let digest = try Digest.hash(jwt.prefix(upTo: #require(jwt.lastIndex(of: "."))).utf8, .sha256, in: context)
        let key = try PublicKey(subjectPublicKeyInfo: rsa.subjectPublicKeyInfo(), in: context)
        try #require(try key.verify(digest, signature: parts[2], algorithm: .rsaPKCS1(.sha256)))
        return try (JSON(String(decoding: parts[0], as: UTF8.self)), JSON(String(decoding: parts[1], as: UTF8.self)))
    }
}

extension PrivateKey {
    var publicPEM: String {
        get throws { try subjectPublicKeyInfo().withUnsafeBytes { try PEM.text("PUBLIC KEY", $0) }.text }
    }
}

/// A JSON string.
func quoted(_ text: String) -> String {
    "\"" + text.replacing("\"", with: "\\\"").replacing("\n", with: "\\n") + "\""
}

extension JSON {
    /// The seconds from `iat` to `exp` in the claims of a JWT.
    var lifetime: Double? {
        guard case .number(let start)? = self["iat"], case .number(let end)? = self["exp"] else { return nil }
        return end - start
    }
}
