internal import FoundationEssentials
package import KMSBackend
internal import KMSModel
package import KMSSupport
internal import KMSTransport
internal import OpenSSLCrypto

extension OpenBaoTransit {
    /// One version of a key that was made exportable.
    package func export(_ key: KeyID, deadline: Deadline) throws(BackendError) -> Secret {
        let doing = "export \(key)"
        let id = try OpenBaoKeyID(key, doing: doing)
        let known = try call("keys/\(id.name)", method: .get, as: OpenBaoKey.self, doing: doing, deadline: deadline)
        guard id.isWhole, let type = OpenBaoKeyType.named(known.type) else {
            throw BackendError(.unsupported, "\(doing): the KMS exports keys only")
        }
        let kind =
            switch type.type {
            case .aes: "encryption-key"
            case .hmac: "hmac-key"
            default: "signing-key"
            }
        let answer = try call(
            "export/\(kind)/\(id.name)/\(id.version)", method: .get, as: OpenBaoExport.self, doing: doing,
            deadline: deadline)
        guard let text = answer.keys["\(id.version)"] else {
            throw BackendError(.protocolViolation, "\(doing): the KMS response has no such version")
        }
        do {
            return try OpenBaoTransit.material(text, type, in: libraryContext(doing: doing))
        } catch {
            throw BackendError(.protocolViolation, "\(doing): the KMS response has no key: \(error)")
        }
    }

    /// - Parameter text: PEM of RSA and ECDSA keys, base64 of the others.
    private static func material(_ text: String, _ type: OpenBaoKeyType, in context: LibraryContext) throws -> Secret {
        guard type.type != .rsa, type.type != .ec || type.curve == .ed25519 else {
            guard let key = try KeyFile(Secret(text), in: context).privateKeys.first else {
                throw CryptoError("the private key is missing")
            }
            return key.der
        }
        guard var bytes = Data(base64Encoded: text), !bytes.isEmpty else { throw CryptoError("it is not base64") }
        let value = Secret(wiping: &bytes)
        if let set = ParameterSet.of(type.type, bits: type.bits) {
            return try PrivateKey(.seeded(set, seed: value), in: context).pkcs8()
        }
        guard let curve = type.curve else { return value }
        // The private key of RFC 8032, with the public one behind it.
        let scalar = value.withBytes { Secret($0.prefix(32)) }
        return try PrivateKey(.ec(curve: curve, scalar: scalar), in: context).pkcs8()
    }
}

struct OpenBaoExport: Decodable {
    /// By version.
    var keys: [String: String]
}
