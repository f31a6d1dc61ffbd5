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
    private let engine: CryptoEngine

    /// - Throws: `KMSError` 400 for a key that cannot sign certificates, 403 if its policy forbids that.
    init(_ key: LoadedKey, digest wanted: HashAlgorithm?, engine: CryptoEngine) throws {
        guard key.privateKey != nil, let kind = try key.publicKey?.kind() else {
            throw KMSError.badRequest("Field \"issuer_key\": the object has no private key")
        }
        self.key = key
        self.engine = engine
        publicKey = try SubjectKey.publicKey(of: key, field: "issuer_key", in: engine.context)
        guard wanted == nil || kind.certificateSignature?.hash != nil else {
            let name = kind.curve?.rawValue ?? kind.objectType.rawValue
            throw KMSError.badRequest("Field \"digest\": \(name) signs messages; leave the field out")
        }
        algorithm = try SignatureRules.ofCertificate(key, hash: wanted, engine: engine)
    }

    func sign(_ draft: CertificateDraft, issuer: Certificate) throws -> Certificate {
        guard let privateKey = key.privateKey else { throw KMSError.internalError }
        return try draft.signed(by: privateKey, algorithm.hash, issuer: issuer, in: engine.context)
    }
}
