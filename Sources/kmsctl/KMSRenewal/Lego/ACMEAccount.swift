// SPDX-License-Identifier: Apache-2.0
import CommandSupport
import FoundationEssentials
import Glibc
import KMSAdmin
import KMSClient
import KMSModel
import KMSSupport
import OpenSSLCrypto

/// The account of a renewer or of another ACME client. Its key is enough, because the CA finds the account by it.
package struct ACMEAccount {
    /// The members of a private key in RFC 7518, section 6. OpenSSL derives the others.
    private struct JWK: Decodable {
        let kty: String
        let crv: String?, n: String?, e: String?, d: String?, p: String?, q: String?
    }

    /// The key's thumbprint (RFC 7638), in base64url.
    package let id: String
    package let key: PrivateKey

    /// - Parameter path: a JWK, as certbot writes it, or PEM, as acme.sh does.
    package init(keyFile path: String) throws {
        let context = try ToolContext.get()
        var file = try InputFile.read(path, what: "the ACME account key")
        let text = file.takeContent()
        guard let key = try? Self.key(in: text, context), let id = try Self.thumbprint(of: key) else {
            throw CommandFailure(
                .input, "\(path) is not an unencrypted RSA, P-256 or P-384 key in JWK or PEM format",
                remedy: "Restore the ACME account key from a backup.")
        }
        self.init(key, id: id)
    }

    /// Generates the P-256 key of a new account in a state directory.
    package static func generate(inState directory: String) throws -> ACMEAccount {
        let key: PrivateKey = try PrivateKey.generateEC(.nistP256, in: ToolContext.get())
        let account: ACMEAccount = try ACMEAccount(key, id: thumbprint(of: key) ?? "")
        let file: String = LegoAccounts(state: directory).importedKey(account.id)
        try PrivateFile.makeFolder(of: file)
        try account.writeKey(to: file)
        return account
    }

    private init(_ key: PrivateKey, id: String) {
        self.key = key
        self.id = id
    }

    /// Writes the key in a form that every lego reads.
    func writeKey(to path: String) throws { try PrivateFile.create(path, with: key.pem()) }

    /// lego 5's name for the type of key.
    var keyType: String { (key.kind.curve == nil ? "RSA" : "EC") + String(key.kind.bits) }

    private static func key(in text: Secret, _ context: LibraryContext) throws -> PrivateKey? {
        var data = text.withBytes { Data($0) }
        defer { data.withUnsafeMutableBytes { Secret.wipe($0) } }
        guard let jwk = try? JSONDecoder().decode(JWK.self, from: data) else {
            return try KeyFile(text, in: context).privateKeys.first?.privateKey(in: context)
        }
        guard let secret = number(jwk.d) else { return nil }
        if jwk.kty == "EC", let curve = JSONWebKey.curves[jwk.crv ?? ""] {
            return try PrivateKey(.ec(curve: curve, scalar: secret), in: context)
        }
        guard jwk.kty == "RSA", let modulus = number(jwk.n), let exponent = number(jwk.e), let prime = number(jwk.p)
        else { return nil }
        let numbers = PrivateKey.RSA(
            modulus: modulus.withBytes { Array($0) }, publicExponent: exponent.withBytes { Array($0) },
            privateExponent: secret, prime1: prime, prime2: number(jwk.q))
        return try PrivateKey(.rsa(numbers), in: context)
    }

    private static func number(_ text: String?) -> Secret? {
        guard var bytes = text.flatMap({ Base64URL.decode($0.utf8) }) else { return nil }
        return Secret(copying: &bytes)
    }

    /// Returns nil for a key that lego cannot use.
    private static func thumbprint(of key: PrivateKey) throws -> String? {
        try JSONWebKey(PublicKey(subjectPublicKeyInfo: key.subjectPublicKeyInfo(), in: key.context))?
            .thumbprint(in: key.context)
    }
}
