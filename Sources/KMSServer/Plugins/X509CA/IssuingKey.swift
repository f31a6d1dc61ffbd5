internal import FoundationEssentials
internal import KMSModel
internal import KMSStore
internal import OpenSSLCrypto

/// The CA's key, and how it signs certificates.
struct IssuingKey: Sendable {
    let publicKey: PublicKey
    /// In the KMS's own words.
    let algorithm: SigningAlgorithm
    private let key: LoadedKey
    private let digest: HashAlgorithm
    private let engine: CryptoEngine

    /// - Throws: `KMSError` 400 for a key that cannot sign certificates.
    init(_ key: LoadedKey, digest wanted: HashAlgorithm?, engine: CryptoEngine) throws {
        guard key.privateKey != nil, let kind = try key.publicKey?.kind(), let info = key.object.pubKey else {
            throw KMSError.badRequest("Field \"issuer_key\": the object has no private key")
        }
        self.key = key
        self.engine = engine
        publicKey = try SubjectKey.publicKey(info, field: "issuer_key", in: engine.context)
        switch kind {
        case .rsa:
            digest = wanted ?? .sha256
            algorithm = .rsaPKCS1(digest)
        case .ec(let curve) where curve == .ed25519:
            guard wanted == nil else {
                throw KMSError.badRequest("Field \"digest\": Ed25519 signs messages; leave the field out")
            }
            digest = .sha512
            algorithm = .eddsa
        case .ec(let curve):
            let usual: HashAlgorithm = curve == .nistP384 ? .sha384 : curve == .nistP521 ? .sha512 : .sha256
            digest = wanted ?? usual
            algorithm = .ecdsa(digest)
        }
    }

    /// - Throws: `KMSError` also when the key's own policy allows no such signature.
    func sign(_ draft: CertificateDraft, issuer: Certificate) throws -> Certificate {
        guard let privateKey = key.privateKey else { throw KMSError.internalError }
        let isRSA = key.object.objType == .rsa
        let rules = try SignatureRules(
            key: key, hashAlg: digest, hash: nil, data: Data(), mode: isRSA ? .pkcs1V15 : nil, engine: engine)
        return try draft.signed(by: privateKey, rules.algorithm.hash, issuer: issuer, in: engine.context)
    }
}
