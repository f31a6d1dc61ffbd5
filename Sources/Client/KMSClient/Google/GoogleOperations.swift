// SPDX-License-Identifier: Apache-2.0
internal import FoundationEssentials
internal import KMSBackend
internal import KMSModel
internal import KMSSupport
internal import KMSTransport
internal import OpenSSLCrypto

extension GoogleKMS {
    /// The limit of a message for HMAC and Ed25519, in bytes.
    private static var maxMessage: Int { 65_536 }

    /// Sends a request until its response passes Google's integrity checks, at most three times.
    ///
    /// - Parameter accept: returns nil for a damaged response.
    func checked<Value>(
        _ call: KMSCall, _ fill: ((inout JSONText) -> Void)?, _ deadline: Deadline, accept: (GoogleResult) -> Value?
    ) throws(BackendError) -> Value {
        let problem = "\(call.doing): the response has a wrong CRC32C checksum or key name"
        for _ in 0..<3 {
            var body = JSONText(reserving: 1_024 + 2 * (call.secrets.first?.count ?? 0))
            fill?(&body)
            do throws(BackendError) {
                let result: GoogleResult =
                    if fill == nil { try session.get(call.path, doing: call.doing, deadline: deadline) } else {
                        try session.call(call, fields: consume body, deadline: deadline)
                    }
                if let value = accept(result) { return value }
                Log.warning(problem)
            } catch {
                guard error.cause == .wrongChecksum else { throw error }
                Log.warning(error.message)
            }
        }
        throw BackendError(.protocolViolation, problem, remedy: "Check for a proxy or a memory fault that alters data.")
    }

    /// The response may name the project by its number instead of its ID.
    func isFor(_ id: KeyVersion, _ result: GoogleResult) -> Bool {
        result.name?.split(separator: "/").dropFirst(2) == settings.path(id).split(separator: "/").dropFirst(3)
    }

    /// The request names no padding, so the KMS would use the key's own without an error.
    private func require(
        _ scheme: AlgorithmBinding.Scheme, _ hashes: [HashAlgorithm], of key: KeyID, _ deadline: Deadline
    ) throws(BackendError) {
        guard let obstacle = try known(key, deadline: deadline).binding?.obstacle(to: scheme, hashes) else { return }
        throw BackendError(.invalid, "the key \(key) cannot be used: \(obstacle)")
    }

    // MARK: Signatures

    func sign(_ request: SignatureRequest, deadline: Deadline) throws(BackendError) -> [UInt8] {
        if request.scheme == .pkcs1Block {
            try require(.pkcs1, HashAlgorithm.allCases, of: request.key, deadline)
            return try sign(request.input, as: nil, request.key, deadline)
        }
        let (input, algorithm, key) = (request.input, try request.algorithm(), request.key)
        let known = try known(key, deadline: deadline)
        switch algorithm {
        case .rsaPKCS1(let hash):
            try require(.pkcs1, [hash], of: key, deadline)
            let isRaw = known.binding?.hash == nil
            return try sign(
                isRaw ? DigestInfo.prefix(hash) + input : input, as: isRaw ? nil : hash.field, key, deadline)
        case .rsaPSS(let hash, let mgf):
            try require(.pss, [hash, mgf], of: key, deadline)
            return try sign(input, as: hash.field, key, deadline)
        case .ecdsa:
            let hash: HashAlgorithm = known.curve == .nistP384 ? .sha384 : .sha256
            return try sign(ECDSASignature.fitted(input, to: hash.length), as: hash.field, key, deadline)
        case .eddsa: return try sign(input, as: nil, key, deadline)
        case .mldsa(let message):
            guard messageSigners.withLock({ $0.contains(key) }) else {
                return try sign(input, as: "externalMu", key, deadline)
            }
            guard let message, message.context.isEmpty else {
                throw BackendError(
                    message == nil ? .tooLong : .invalid,
                    "the key \(key) signs at most \(Self.maxMessage) bytes, without a context; an EXTERNAL_MU key has no such limits"
                )
            }
            return try sign(message.bytes, as: nil, key, deadline)
        }
    }

    /// - Parameter field: the field of the digest; nil if the input is data.
    private func sign(_ input: [UInt8], as field: StaticString?, _ key: KeyID, _ deadline: Deadline)
        throws(BackendError) -> [UInt8]
    {
        func fill(_ body: inout JSONText) {
            guard let field else { return body.add("data", input, checksum: "dataCrc32c") }
            body.add("digest") { $0.add(field, base64: input) }
            body.add("digestCrc32c", String(CRC32C.of(input)))
        }
        let id = try id(of: key)
        return try checked(call("asymmetricSign", id, message: input), fill, deadline) { result in
            let isVerified = field == nil ? result.verifiedDataCrc32c : result.verifiedDigestCrc32c
            return isVerified == true && isFor(id, result)
                ? CRC32C.checked(result.signature, result.signatureCrc32c) : nil
        }
    }

    private func call(_ method: String, _ id: KeyVersion, message: [UInt8]) throws(BackendError) -> KMSCall {
        guard (1...Self.maxMessage).contains(message.count) else {
            throw BackendError(
                .tooLong, "\(method): Google accepts 1 to \(Self.maxMessage) bytes, not \(message.count)")
        }
        return KMSCall(path: "\(settings.path(id)):\(method)", doing: method, secrets: [Secret(message)])
    }

    // MARK: Decryption

    func obstacle(to cipher: Cipher) -> String? {
        if case .rsa(.oaep, label: []) = cipher { nil } else { "Google decrypts only OAEP without a label" }
    }

    func decrypt(_ ciphertext: Ciphertext, with cipher: Cipher, key: KeyID, deadline: Deadline) throws(BackendError)
        -> Secret
    {
        guard case .rsa(.oaep(let hash, let mgf), label: []) = cipher else {
            throw BackendError(.unsupported, "decrypt: Google lacks this cipher")
        }
        try require(.oaep, [hash, mgf], of: key, deadline)
        let call = try call("asymmetricDecrypt", id(of: key), message: ciphertext.bytes)
        return try checked(call, { $0.add("ciphertext", ciphertext.bytes, checksum: "ciphertextCrc32c") }, deadline) {
            result in
            guard var bytes = (result.plaintext?.value ?? Secret("")).withBytes({ Base64URL.decode($0) }) else {
                return nil
            }
            let isIntact =
                result.verifiedCiphertextCrc32c == true && CRC32C.of(bytes) == result.plaintextCrc32c?.value ?? 0
            let plaintext = Secret(copying: &bytes)
            return isIntact ? plaintext : nil
        }
    }

    // MARK: MACs

    func mac(_ message: [UInt8], with algorithm: MACAlgorithm, key: KeyID, deadline: Deadline) throws(BackendError)
        -> [UInt8]
    {
        let id = try macKey(key, algorithm, deadline)
        let call = try call("macSign", id, message: message)
        return try checked(call, { $0.add("data", message, checksum: "dataCrc32c") }, deadline) { result in
            result.verifiedDataCrc32c == true && isFor(id, result) ? CRC32C.checked(result.mac, result.macCrc32c) : nil
        }
    }

    func verifyMAC(
        _ mac: [UInt8], of message: [UInt8], with algorithm: MACAlgorithm, key: KeyID, deadline: Deadline
    ) throws(BackendError) -> Bool {
        func fill(_ body: inout JSONText) {
            body.add("data", message, checksum: "dataCrc32c")
            body.add("mac", mac, checksum: "macCrc32c")
        }
        let id = try macKey(key, algorithm, deadline)
        return try checked(call("macVerify", id, message: message), fill, deadline) { result -> Bool? in
            let isValid = result.success ?? false
            let isIntact = result.verifiedDataCrc32c == true && result.verifiedMacCrc32c == true && isFor(id, result)
            return isIntact && isValid == result.verifiedSuccessIntegrity ?? false ? isValid : nil
        }
    }

    private func macKey(_ key: KeyID, _ algorithm: MACAlgorithm, _ deadline: Deadline) throws(BackendError)
        -> KeyVersion
    {
        guard case .hmac(let hash) = algorithm else { throw BackendError(.unsupported, "Google supports only HMAC") }
        try require(.hmac, [hash], of: key, deadline)
        return try id(of: key)
    }
}

extension HashAlgorithm {
    /// The field of a `Digest` message. Keys have only these three hashes.
    fileprivate var field: StaticString { self == .sha512 ? "sha512" : self == .sha384 ? "sha384" : "sha256" }
}
