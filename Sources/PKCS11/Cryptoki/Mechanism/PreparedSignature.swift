internal import CPKCS11
internal import CTaskScheduler
internal import KMSBackend
internal import KMSModel
internal import OpenSSLCrypto

/// What a key signs, in the form in which the KMS signs it and OpenSSL verifies it. A scheme prepares it once.
enum PreparedSignature {
    /// A digest, or the message for EdDSA. Every KMS signs these.
    case input([UInt8], SigningAlgorithm)
    /// A digest for PSS with a salt of another length than the digest's.
    case pss([UInt8], HashAlgorithm, mgf: HashAlgorithm, saltLength: Int)
    /// Data for PKCS #1 v1.5 that is no DigestInfo of a known hash.
    case pkcs1([UInt8])
    /// A block as long as the modulus, and the reason to log if the key does not allow raw RSA.
    case raw([UInt8], reason: String)

    /// Returns the signature as the KMS sends it, within the limits of the slot.
    func sign(with key: KeyInUse) throws(CKError) -> [UInt8] {
        guard !task_is_cancelled() else { throw CKError(CKR_FUNCTION_CANCELED) }
        // What the KMS cannot pad is padded here and signed with raw RSA.
        switch self {
        case .input(let input, let algorithm):
            return try send(input, .standard(algorithm), key)
        case .pss(let digest, let hash, let mgf, let salt):
            if key.takesSalt(of: salt, hash, mgf: mgf) { return try send(digest, .pss(hash, saltLength: salt), key) }
            let publicKey = try key.publicKey()
            let block = try CKError.failing { () throws(CryptoError) in
                try RSAPaddedBlock.pss(digest, hash, mgf: mgf, saltLength: salt, for: publicKey, in: key.token.context)
            }
            return try signRaw(block, key, because: RSAPSS.reason(salt: salt, hash))
        case .pkcs1(let data):
            if key.signsPKCS1Blocks { return try send(data, .pkcs1Block, key) }
            let reason =
                "the data for CKM_RSA_PKCS is not the DigestInfo of a hash that the KMS supports; use a mechanism"
                + " that hashes, such as CKM_SHA256_RSA_PKCS, or TLS 1.2 or newer"
            guard key.hasRawOperation else {
                key.explainRaw(reason)
                throw CKError(CKR_DATA_INVALID).logged
            }
            let block = try CKError.failing { () throws(CryptoError) in
                try RSAPaddedBlock.pkcs1(data, size: (key.facts.bits + 7) / 8)
            }
            return try signRaw(block, key, because: reason)
        case .raw(let block, let reason):
            return try signRaw(block, key, because: reason)
        }
    }

    private func send(_ input: [UInt8], _ scheme: SignatureRequest.Scheme, _ key: KeyInUse) throws(CKError) -> [UInt8] {
        guard key.object.isToken else { return try limited(key) { () throws(CKError) in try key.sign(input, scheme) } }
        return try SignatureRun(self, SignatureRequest(input, scheme, key: key.object.keyID), with: key).signature()
    }

    private func signRaw(_ block: [UInt8], _ key: KeyInUse, because reason: String) throws(CKError) -> [UInt8] {
        try limited(key) { () throws(CKError) in try RSARaw.sign(block, key, because: reason) }
    }

    private func limited(_ key: KeyInUse, _ sign: () throws(CKError) -> [UInt8]) throws(CKError) -> [UInt8] {
        guard key.object.keyID.kind != .local else { return try sign() }
        return try key.token.withinLimits(before: key.token.deadline(), sign)
    }

    /// Verifies in this process, or at the KMS if this machine's OpenSSL lacks the algorithm.
    func verify(_ signature: [UInt8], with publicKey: PublicKey, of key: KeyInUse) throws(CKError) -> Bool {
        guard let obstacle = publicKey.obstacle, case .input(let input, let algorithm) = self else {
            return try verify(signature, with: publicKey)
        }
        return try key.token.perform(
            "verification with key \"\(key.object.title)\" (\(obstacle))", .signature, on: key.object.keyID,
            using: key.mechanism
        ) {
            (backend, deadline) throws(BackendError) in
            try backend.verify(input, signature: signature, with: algorithm, key: key.object.keyID, deadline: deadline)
        }
    }

    /// - Parameter signature: in the KMS's form, which is DER for ECDSA.
    func verify(_ signature: [UInt8], with key: PublicKey) throws(CKError) -> Bool {
        try CKError.failing { () throws(CryptoError) in
            switch self {
            case .input(let input, let algorithm): try key.verify(input, signature: signature, algorithm: algorithm)
            case .pss(let digest, let hash, let mgf, let salt):
                try key.verify(digest, signature: signature, pss: hash, mgf: mgf, saltLength: salt)
            case .pkcs1(let data): try key.recover(signature, padding: .pkcs1V15) == data
            case .raw(let block, _): try key.recover(signature, padding: .raw) == block
            }
        }
    }
}
