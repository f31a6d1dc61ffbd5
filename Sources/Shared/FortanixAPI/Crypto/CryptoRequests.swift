package import FoundationEssentials
package import KMSModel

/// The fields that say what is signed, and how.
package protocol SignatureFields {
    var hashAlg: HashAlgorithm? { get }
    var hash: Data? { get }
    var data: Data? { get }
    var mode: SignatureMode? { get }
    /// The context of an ML-DSA signature.
    var context: Data? { get }
}

/// POST /crypto/v1/sign; on the old path-style endpoint without `key`. Exactly one of `hash` and `data`.
package struct SignRequest: SignatureFields, Codable, Sendable {
    package var key: SobjectDescriptor?
    package var hashAlg: HashAlgorithm?
    package var hash: Data?
    package var data: Data?
    package var mode: SignatureMode?
    package var context: Data?

    package enum CodingKeys: String, CodingKey {
        case key
        case hashAlg = "hash_alg"
        case hash, data, mode, context
    }

    package init(key: SobjectDescriptor?, hashAlg: HashAlgorithm?, hash: Data?, data: Data? = nil, mode: SignatureMode?)
    {
        self.key = key
        self.hashAlg = hashAlg
        self.hash = hash
        self.data = data
        self.mode = mode
    }

    package init(_ input: [UInt8], _ algorithm: SigningAlgorithm, key: SobjectDescriptor?) {
        switch algorithm {
        case .rsaPKCS1(let hash): self.init(key: key, hashAlg: hash, hash: Data(input), mode: .pkcs1V15)
        case .rsaPSS(let hash, let mgf): self.init(key: key, hashAlg: hash, hash: Data(input), mode: .pss(mgf: mgf))
        case .ecdsa(let hash): self.init(key: key, hashAlg: hash, hash: Data(input), mode: nil)
        // Older servers require a hash_alg, and ignore it.
        case .eddsa: self.init(key: key, hashAlg: .sha512, hash: nil, data: Data(input), mode: nil)
        case .mldsa(let message?):
            // DSM does not document which field takes μ, so the message is the safer request.
            self.init(key: key, hashAlg: nil, hash: nil, data: Data(message.bytes), mode: .variant("PURE"))
            if !message.context.isEmpty { context = Data(message.context) }
        case .mldsa(nil): self.init(key: key, hashAlg: nil, hash: nil, data: Data(input), mode: .variant("EXTERNAL_MU"))
        }
    }
}

package struct SignResponse: Codable, Sendable {
    package var kid: String?
    /// RSA: as long as the modulus. ECDSA: DER SEQUENCE{r, s}.
    package var signature: Data

    package init(kid: String?, signature: Data) {
        self.kid = kid
        self.signature = signature
    }
}

/// POST /crypto/v1/verify.
package struct VerifyRequest: SignatureFields, Codable, Sendable {
    package var key: SobjectDescriptor?
    package var hashAlg: HashAlgorithm?
    package var hash: Data?
    package var data: Data?
    package var signature: Data
    package var mode: SignatureMode?
    package var context: Data?

    package enum CodingKeys: String, CodingKey {
        case key
        case hashAlg = "hash_alg"
        case hash, data, signature, mode, context
    }
}

package struct VerifyResponse: Codable, Sendable {
    package var kid: String?
    package var result: Bool

    package init(kid: String?, result: Bool) {
        self.kid = kid
        self.result = result
    }
}

/// POST /crypto/v1/digest.
package struct DigestRequest: Codable, Sendable {
    package var alg: HashAlgorithm
    package var data: Data
}

package struct DigestResponse: Codable, Sendable {
    package var digest: Data

    package init(digest: Data) { self.digest = digest }
}
