// SPDX-License-Identifier: Apache-2.0
internal import KMSBackend
internal import KMSModel
internal import KMSSupport
internal import OpenSSLCrypto

/// A JSON Web Token (RFC 7519) with which a client proves that it has an RSA key.
struct JWT {
    var header: JSONText = JSONText()
    var claims: JSONText = JSONText()

    init(client: String, audience: String, seconds: Int) {
        let now = Int(Timestamp.now.seconds)
        header.add("alg", "RS256")
        header.add("typ", "JWT")
        claims.add("iss", client)
        claims.add("sub", client)
        claims.add("aud", audience)
        claims.add("iat", now)
        claims.add("exp", now + seconds)
    }

    func signed(with key: PrivateKey) throws(BackendError) -> Secret {
        let message = Base64URL.text(header.finish()) + "." + Base64URL.text(claims.finish())
        guard
            var signature = try? key.sign(
                Digest.hash(message.utf8, .sha256, in: key.context), algorithm: .rsaPKCS1(.sha256))
        else {
            throw BackendError(.unauthenticated, "login: OpenSSL cannot sign with the credential's key")
        }
        var text = Secret(copying: &signature).withBytes(Base64URL.encode)
        return Secret(joining: [Secret(message + "."), Secret(copying: &text)])
    }

    /// Three parts in base64url. This keeps the secret of a file that was named by mistake from being sent.
    static func isJWT(_ text: Secret) -> Bool {
        text.withBytes { bytes in
            let parts = bytes.split(separator: UInt8(ascii: "."), omittingEmptySubsequences: false)
            return parts.count == 3 && parts.allSatisfy { !$0.isEmpty && $0.allSatisfy(isBase64URL) }
        }
    }

    private static func isBase64URL(_ byte: UInt8) -> Bool {
        switch byte {
        case 0x30...0x39, 0x41...0x5A, 0x61...0x7A: true
        default: "-_=".utf8.contains(byte)
        }
    }

    static func signingKey(_ found: FoundKey?, in context: LibraryContext) throws(CredentialError) -> PrivateKey {
        guard let key = try? found?.privateKey(in: context), key.kind.objectType == .rsa else {
            throw CredentialError("has no RSA private key")
        }
        return key
    }
}
