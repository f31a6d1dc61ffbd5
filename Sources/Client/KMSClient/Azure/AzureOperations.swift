// SPDX-License-Identifier: Apache-2.0
internal import KMSBackend
internal import KMSModel
internal import KMSSupport
internal import KMSTransport
internal import OpenSSLCrypto

extension AzureKeyVault {
    private static var hashes: [HashAlgorithm] { [.sha256, .sha384, .sha512] }

    func obstacle(to algorithm: SigningAlgorithm) -> String? {
        guard case .rsaPSS(let hash, let mgf) = algorithm, hash != mgf || !Self.hashes.contains(hash) else {
            return nil
        }
        return "Azure supports PSS only with SHA-256, SHA-384 or SHA-512, and with the same hash for MGF1"
    }

    func sign(_ request: SignatureRequest, deadline: Deadline) throws(BackendError) -> [UInt8] {
        try followingRenewal(of: request.key, deadline) { version throws(BackendError) in
            try sign(exactly: SignatureRequest(request.input, request.scheme, key: version), deadline)
        }
    }

    private func sign(exactly request: SignatureRequest, _ deadline: Deadline) throws(BackendError) -> [UInt8] {
        if request.scheme == .pkcs1Block { return try perform("sign", "RSNULL", request.input, request.key, deadline) }
        let (input, algorithm, key) = (request.input, try request.algorithm(), request.key)
        if let obstacle = obstacle(to: algorithm) { throw BackendError(.invalid, "sign: \(obstacle)") }
        switch algorithm {
        case .rsaPKCS1(let hash) where !Self.hashes.contains(hash):
            return try perform("sign", "RSNULL", DigestInfo.prefix(hash) + input, key, deadline)
        case .rsaPKCS1(let hash): return try perform("sign", "RS\(hash.length * 8)", input, key, deadline)
        case .rsaPSS(let hash, _): return try perform("sign", "PS\(hash.length * 8)", input, key, deadline)
        case .ecdsa:
            guard let curve = AzureCurve.of(try known(key, deadline: deadline).curve) else {
                throw BackendError(.invalid, "sign: \(key) is not an EC key")
            }
            let signature = try perform(
                "sign", curve.algorithm, ECDSASignature.fitted(input, to: curve.hash.length), key, deadline)
            guard signature.count == 2 * curve.width, let der = try? ECDSASignature.der(fixedWidth: signature) else {
                throw BackendError(
                    .protocolViolation, "sign: the signature has \(signature.count) bytes, not \(2 * curve.width)")
            }
            return der
        case .eddsa, .mldsa: throw BackendError(.unsupported, "sign: Azure supports only RSA and ECDSA")
        }
    }

    private func name(of cipher: Cipher) -> String? {
        switch cipher {
        case .rsa(.pkcs1V15, label: []): "RSA1_5"
        case .rsa(.oaep(hash: .sha1, mgf: .sha1), label: []): "RSA-OAEP"
        case .rsa(.oaep(hash: .sha256, mgf: .sha256), label: []): "RSA-OAEP-256"
        case .rsa, .symmetric: nil
        }
    }

    func obstacle(to cipher: Cipher) -> String? {
        name(of: cipher) == nil ? "Azure supports OAEP only with SHA-1 or SHA-256, and without a label" : nil
    }

    func decrypt(_ ciphertext: Ciphertext, with cipher: Cipher, key: KeyID, deadline: Deadline) throws(BackendError)
        -> Secret
    {
        guard let algorithm = name(of: cipher) else {
            throw BackendError(.unsupported, "decrypt: Azure lacks this cipher")
        }
        var plaintext = try perform("decrypt", algorithm, ciphertext.bytes, key, deadline)
        return Secret(copying: &plaintext)
    }

    private func perform(
        _ operation: String, _ algorithm: String, _ input: [UInt8], _ key: KeyID, _ deadline: Deadline
    ) throws(BackendError) -> [UInt8] {
        var body = JSONText()
        body.add("alg", algorithm)
        body.add("value", Base64URL.text(input))
        let call = KMSCall(path: Self.path("keys/\(key.text)/\(operation)"), doing: operation)
        let result: AzureResult = try session.call(call, fields: body, deadline: deadline)
        guard let bytes = result.value.value.withBytes({ Base64URL.decode($0) }) else {
            throw BackendError(.protocolViolation, "\(operation): the value in the KMS response is not base64url")
        }
        return bytes
    }
}
