internal import FoundationEssentials
package import KMSBackend
package import KMSModel
package import KMSSupport
internal import OpenSSLCrypto

extension AWSKMS {
    /// In bytes: the most that AWS takes as the message of a signature or MAC.
    static var longestMessage: Int { 4_096 }

    /// Sign. What has a hash goes as a digest, of which AWS makes no other one.
    package func sign(_ request: SignatureRequest, deadline: Deadline) throws(BackendError) -> [UInt8] {
        let (input, algorithm, key) = (request.input, try request.algorithm(), request.key)
        let doing = "sign"
        let name: String
        var digest = input
        var form = "DIGEST"
        switch algorithm {
        case .rsaPKCS1(let hash): name = "RSASSA_PKCS1_V1_5_" + (try hash.awsName(doing))
        case .rsaPSS(let hash, _):
            if let obstacle = obstacle(to: algorithm) { throw BackendError(.invalid, "\(doing): \(obstacle)") }
            name = "RSASSA_PSS_" + (try hash.awsName(doing))
        case .ecdsa:
            let spec = try spec(of: key, deadline: deadline)
            guard let hash = spec.hash, spec.type == .ec else {
                throw BackendError(.invalid, "\(doing): \(key) is not an ECDSA key")
            }
            name = "ECDSA_" + (try hash.awsName(doing))
            digest = ECDSASignature.fitted(input, to: hash.length)
        case .mldsa: (name, form) = ("ML_DSA_SHAKE_256", "EXTERNAL_MU")
        case .eddsa:
            (name, form) = ("ED25519_SHA_512", "RAW")
            guard (1...AWSKMS.longestMessage).contains(input.count) else {
                throw BackendError(
                    .tooLong, "\(doing): AWS signs messages of 1 to \(AWSKMS.longestMessage) bytes, not \(input.count)")
            }
        }
        let call = AWSCall(
            "Sign", doing: doing, key: AWSKeyName(key).reference, secrets: algorithm.hash == nil ? [Secret(input)] : [])
        // Repeatable: a second signature over the same digest harms nobody.
        let answer = try self.call(call, as: AWSSignature.self, deadline: deadline) { body in
            body.add("Message", base64: digest)
            body.add("MessageType", form)
            body.add("SigningAlgorithm", name)
        }
        guard !answer.bytes.isEmpty else {
            throw BackendError(.protocolViolation, "\(doing): the AWS response has an empty signature")
        }
        return Array(answer.bytes)
    }

    package func verify(
        _ input: [UInt8], signature: [UInt8], with algorithm: SigningAlgorithm, key: KeyID, deadline: Deadline
    ) throws(BackendError) -> Bool {
        guard case .mldsa = algorithm else {
            throw BackendError(.unsupported, "verify: only ML-DSA is verified by the KMS")
        }
        let call = AWSCall("Verify", doing: "verify", key: AWSKeyName(key).reference)
        do throws(BackendError) {
            return try self.call(call, as: AWSVerification.self, deadline: deadline) { body in
                body.add("Message", base64: input)
                body.add("MessageType", "EXTERNAL_MU")
                body.add("Signature", base64: signature)
                body.add("SigningAlgorithm", "ML_DSA_SHAKE_256")
            }.isValid
        } catch {
            guard error.cause == .invalidSignature else { throw error }
            return false
        }
    }

    /// Why AWS cannot sign so; nil: it can.
    package func obstacle(to algorithm: SigningAlgorithm) -> String? {
        guard case .rsaPSS(let hash, let mgf) = algorithm else { return nil }
        guard [.sha256, .sha384, .sha512].contains(hash) else {
            return "AWS signs with SHA-256, SHA-384 and SHA-512, not with \(hash.rawValue)"
        }
        return hash == mgf ? nil : "AWS requires the same hash for PSS and MGF1"
    }

    func spec(of key: KeyID, deadline: Deadline) throws(BackendError) -> AWSKeySpec {
        let id = AWSKeyName(key).reference
        if let known = specs.withLock({ $0[id] }) { return known }
        let metadata = try metadata(of: id, deadline: deadline)
        guard let spec = metadata.spec.flatMap(AWSKeySpec.named) else {
            throw BackendError(.unsupported, "\(key) is of a type that PKCS#11 cannot use")
        }
        specs.withLock { $0[id] = spec }
        return spec
    }
}

extension HashAlgorithm {
    /// As the names of AWS's algorithms end.
    func awsName(_ doing: String) throws(BackendError) -> String {
        switch self {
        case .sha256: return "SHA_256"
        case .sha384: return "SHA_384"
        case .sha512: return "SHA_512"
        default:
            throw BackendError(.invalid, "\(doing): AWS signs with SHA-256, SHA-384 and SHA-512 only, not \(rawValue)")
        }
    }
}
