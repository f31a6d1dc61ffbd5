internal import FoundationEssentials
package import KMSBackend
package import KMSModel
package import KMSSupport
internal import KMSTransport

extension OpenBaoTransit {
    package func sign(_ request: SignatureRequest, deadline: Deadline) throws(BackendError) -> [UInt8] {
        if case .pss(let hash, let salt) = request.scheme {
            return try sign(request.input, pss: hash, saltLength: salt, key: request.key, deadline: deadline)
        }
        let (input, algorithm, key) = (request.input, try request.algorithm(), request.key)
        var secrets: [Secret] = []
        var fields = JSONText()
        switch algorithm {
        case .rsaPKCS1(let hash):
            fields.add("signature_algorithm", "pkcs1v15")
            // MD5 ‖ SHA-1 is signed as it is, without DigestInfo.
            fields.add("hash_algorithm", hash.transitName ?? "none")
        case .rsaPSS(let hash, let mgf):
            guard hash == mgf else {
                throw BackendError(.unsupported, "sign: the KMS requires the same hash for PSS and MGF1")
            }
            return try sign(input, pss: hash, saltLength: hash.length, key: key, deadline: deadline)
        case .ecdsa: fields.add("marshaling_algorithm", "asn1")
        case .eddsa: secrets = [Secret(input)]
        case .mldsa: fields.add("hash_algorithm", "mldsa-mu")
        }
        if algorithm != .eddsa { fields.add("prehashed", raw: Array("true".utf8)) }
        return try signature(over: input, fields, key, secrets: secrets, deadline)
    }

    package func verify(
        _ input: [UInt8], signature: [UInt8], with algorithm: SigningAlgorithm, key: KeyID, deadline: Deadline
    ) throws(BackendError) -> Bool {
        // Transit signs μ, but does not verify it.
        guard case .mldsa(let message?) = algorithm, message.context.isEmpty else {
            throw BackendError(.unsupported, "the KMS verifies only messages of up to 64 KiB, without a context")
        }
        let id = try OpenBaoKeyID(key, doing: "verify")
        var body = JSONText()
        body.add("input", base64: message.bytes)
        body.add("signature", id.prefix + Data(signature).base64EncodedString())
        return try call("verify/\(id.name)", body, as: OpenBaoResult.self, doing: "verify", deadline: deadline).valid
            == true
    }

    /// Transit takes 0 for the longest salt that there is room for.
    package func takesSalt(of length: Int, _ hash: HashAlgorithm, mgf: HashAlgorithm) -> Bool {
        hash == mgf && length > 0 && hash.transitName != nil
    }

    private func sign(
        _ digest: [UInt8], pss hash: HashAlgorithm, saltLength: Int, key: KeyID, deadline: Deadline
    ) throws(BackendError) -> [UInt8] {
        guard let name = hash.transitName else {
            throw BackendError(.unsupported, "sign: the KMS does not support this hash")
        }
        var fields = JSONText()
        fields.add("signature_algorithm", "pss")
        fields.add("hash_algorithm", name)
        fields.add("salt_length", String(saltLength))
        fields.add("prehashed", raw: Array("true".utf8))
        return try signature(over: digest, fields, key, deadline)
    }

    /// - Parameter fields: how to sign.
    private func signature(
        over input: [UInt8], _ fields: JSONText, _ key: KeyID, secrets: [Secret] = [], _ deadline: Deadline
    ) throws(BackendError) -> [UInt8] {
        let id = try OpenBaoKeyID(key, doing: "sign")
        var body = fields
        body.add("input", base64: input)
        body.add("key_version", id.version)
        do throws(BackendError) {
            let answer = try call(
                "sign/\(id.name)", body, as: OpenBaoResult.self, doing: "sign", secrets: secrets, deadline: deadline)
            return try id.result(answer.signature, doing: "sign")
        } catch var error {
            // Transit describes an imported public key exactly as it describes a key pair.
            guard error.cause == .publicKeyOnly else { throw error }
            error.kind = .forbidden
            error.remedy = "Only the public key was imported. To sign, import the private key under another name."
            throw error
        }
    }

    package func mac(
        _ message: [UInt8], with algorithm: MACAlgorithm, key: KeyID, deadline: Deadline
    ) throws(BackendError) -> [UInt8] {
        let id = try OpenBaoKeyID(key, doing: "mac")
        guard case .hmac(let hash) = algorithm, let name = hash.transitName else {
            throw BackendError(.unsupported, "mac: the KMS supports HMAC only")
        }
        var body = JSONText(reserving: 128 + message.count / 3 * 4)
        body.add("input", base64: message)
        body.add("key_version", id.version)
        let answer = try call(
            "hmac/\(id.name)/\(name)", body, as: OpenBaoResult.self, doing: "mac", secrets: [Secret(message)],
            deadline: deadline)
        return try id.result(answer.hmac, doing: "mac")
    }

    /// Made once more and compared here: so one right is enough.
    package func verifyMAC(
        _ mac: [UInt8], of message: [UInt8], with algorithm: MACAlgorithm, key: KeyID, deadline: Deadline
    ) throws(BackendError) -> Bool {
        Secret(try self.mac(message, with: algorithm, key: key, deadline: deadline)).equals(Secret(mac))
    }
}

extension OpenBaoKeyID {
    /// In front of what Transit makes with a key, and of what it takes back.
    var prefix: String { "vault:v\(version):" }

    func result(_ text: String?, doing: String) throws(BackendError) -> [UInt8] {
        let prefix = prefix.utf8
        guard let text = text?.utf8, text.starts(with: prefix),
            let data = Data(base64Encoded: Data(text.dropFirst(prefix.count))),
            !data.isEmpty
        else {
            throw BackendError(
                .protocolViolation, "\(doing): the KMS response has no result for version \(version) of key \(name)")
        }
        return Array(data)
    }
}

extension HashAlgorithm {
    /// nil for what is none to Transit.
    var transitName: String? {
        switch self {
        case .sha1: "sha1"
        case .sha224: "sha2-224"
        case .sha256: "sha2-256"
        case .sha384: "sha2-384"
        case .sha512: "sha2-512"
        case .sha3_224: "sha3-224"
        case .sha3_256: "sha3-256"
        case .sha3_384: "sha3-384"
        case .sha3_512: "sha3-512"
        case .ssl3: nil
        }
    }
}
