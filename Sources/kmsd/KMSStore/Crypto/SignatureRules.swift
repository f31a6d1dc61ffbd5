package import FortanixAPI
internal import FoundationEssentials
package import KMSModel
internal import OpenSSLCrypto

/// Turns what a request says of a signature into an algorithm and its input, or into a sentence why not.
package struct SignatureRules: Sendable {
    package var algorithm: SigningAlgorithm
    /// The digest; for EdDSA the message itself.
    package var input: [UInt8]

    package init(key: LoadedKey, _ request: some SignatureFields, engine: CryptoEngine) throws {
        guard let kind = key.kind, let publicKey = key.publicKey else {
            throw KMSError.badRequest("An object of type \(key.object.objType.rawValue) cannot sign or verify")
        }
        try KeyRules.refuse(publicKey.obstacle)
        func hash() throws(KMSError) -> HashAlgorithm {
            guard let hash = request.hashAlg else { throw .badRequest("Field \"hash_alg\" is missing") }
            return hash
        }
        guard request.mode == nil || kind.curve == nil else {
            throw KMSError.badRequest("Field \"mode\" is for RSA keys only")
        }
        guard kind.family == .mldsa || request.context?.isEmpty != false else {
            throw KMSError.badRequest("Field \"context\" is for ML-DSA keys only")
        }
        switch kind.family {
        case .rsa:
            let (padding, mgf): (String?, HashAlgorithm?) =
                switch request.mode {
                case nil: (nil, nil)
                case .pkcs1V15?: ("PKCS1_V15", nil)
                case .pss(let mgf)?: ("PSS", mgf)
                case .variant?: throw KMSError.badRequest("Field \"mode.variant\" is for ML-DSA keys only")
                }
            let policy = PaddingPolicy(key.object.rsa?.signaturePolicy, of: .signature)
            algorithm = try policy.signature(padding: padding, mgf: mgf, over: hash())
            input = try Self.digest(hash(), request.hash, request.data, engine)
        case .weierstrass:
            guard try hash() != .ssl3 else { throw KMSError.badRequest("hash_alg SSL3 is for RSA keys only") }
            (input, algorithm) = (try Self.digest(hash(), request.hash, request.data, engine), .ecdsa(try hash()))
        case .edwards: (input, algorithm) = (try Self.message(request.hash, request.data), .eddsa)
        case .mldsa: (input, algorithm) = (try Self.representative(request, publicKey), .mldsa(nil))
        case .montgomery:
            throw KMSError.badRequest(
                "A key on \(kind.curve?.rawValue ?? "") is for key agreement; it cannot sign or verify")
        }
    }

    /// The algorithm with which a key signs a certificate or a CSR, if its policy allows that.
    package static func ofCertificate(_ key: LoadedKey, hash: HashAlgorithm?, engine: CryptoEngine) throws
        -> SigningAlgorithm
    {
        let request = SignRequest(
            key: nil, hashAlg: hash ?? key.kind?.certificateSignature?.hash, hash: nil, data: Data(),
            mode: key.object.objType == .rsa ? .pkcs1V15 : nil)
        return try SignatureRules(key: key, request, engine: engine).algorithm
    }

    private static func digest(
        _ algorithm: HashAlgorithm, _ hash: Data?, _ data: Data?, _ engine: CryptoEngine
    ) throws -> [UInt8] {
        switch (hash, data) {
        case (let hash?, nil):
            guard hash.count == algorithm.length else {
                throw KMSError.badRequest(
                    "Field \"hash\" has \(hash.count) bytes; \(algorithm.rawValue) produces \(algorithm.length)")
            }
            return Array(hash)
        case (nil, let data?):
            guard algorithm != .ssl3 else { throw KMSError.badRequest("hash_alg SSL3 needs \"hash\", not \"data\"") }
            return try engine.digest(data, algorithm)
        default:
            throw KMSError.badRequest("Exactly one of the fields \"hash\" and \"data\" is needed")
        }
    }

    private static func representative(_ request: some SignatureFields, _ key: PublicKey) throws -> [UInt8] {
        let context = Array(request.context ?? Data())
        if request.mode == .variant("EXTERNAL_MU") {
            let given = [request.data, request.hash].compactMap(\.self)
            guard given.map(\.count) == [MessageRepresentative.length], context.isEmpty else {
                throw KMSError.badRequest(
                    "EXTERNAL_MU needs 64 bytes in either \"data\" or \"hash\", and no \"context\"")
            }
            return given.flatMap(\.self)
        }
        guard request.mode == nil || request.mode == .variant("PURE") else {
            throw KMSError.badRequest("Field \"mode\" must have the variant PURE or EXTERNAL_MU for an ML-DSA key")
        }
        guard let data = request.data, request.hash == nil else {
            throw KMSError.badRequest("ML-DSA signs messages; send \"data\" and no \"hash\"")
        }
        guard context.count <= MessageRepresentative.maxContext else {
            throw KMSError.badRequest("Field \"context\" has more than \(MessageRepresentative.maxContext) bytes")
        }
        return try MessageRepresentative(key, context: context).finish(with: Array(data)).input
    }

    private static func message(_ hash: Data?, _ data: Data?) throws(KMSError) -> [UInt8] {
        guard hash == nil else {
            throw .badRequest(
                "Field \"hash\" is not possible with Ed25519 and Ed448, which sign messages; send \"data\" instead")
        }
        guard let data else { throw .badRequest("Field \"data\" is missing: Ed25519 and Ed448 sign messages") }
        return Array(data)
    }
}
