internal import FoundationEssentials
package import KMSBackend
internal import KMSModel
package import KMSSupport
internal import OpenSSLCrypto

extension AWSKMS {
    /// GetParametersForImport and ImportKeyMaterial: the material travels under a key of AWS.
    package func importKey(
        _ specification: KeySpecification, value: Secret, deadline: Deadline
    ) throws(BackendError) -> KeyDescription {
        let doing = "import a key"
        // The other side's public key of an agreement.
        if specification.isTransient, specification.type == .ec { return guests.take(in: value, as: specification) }
        try AWSKMS.checkImport(of: specification.type, doing: doing)
        let material = try material(specification, value, doing: doing)
        return try create(specification, origin: "EXTERNAL", doing: doing, deadline: deadline) {
            (id, deadline) throws(BackendError) in
            let call = AWSCall("GetParametersForImport", doing: doing, key: id)
            let parameters = try self.call(call, as: AWSImportParameters.self, deadline: deadline) { body in
                body.add("WrappingAlgorithm", material.isPrivateKey ? "RSA_AES_KEY_WRAP_SHA_256" : "RSAES_OAEP_SHA_256")
                body.add("WrappingKeySpec", "RSA_4096")
            }
            let wrapped: [UInt8]
            do throws(CryptoError) {
                let context = try context.kept { () throws(CryptoError) in try LibraryContext() }
                wrapped = try AWSKMS.wrap(material, for: Array(parameters.publicKey), in: context)
            } catch {
                throw BackendError(.protocolViolation, "\(doing): \(error.description)")
            }
            let delivery = AWSCall("ImportKeyMaterial", doing: doing, key: id, isRepeatable: false)
            _ = try self.call(delivery, as: AWSNothing.self, deadline: deadline) { body in
                body.add("ImportToken", base64: parameters.token)
                body.add("EncryptedKeyMaterial", base64: wrapped)
                body.add("ExpirationModel", "KEY_MATERIAL_DOES_NOT_EXPIRE")
            }
        }
    }

    static func checkImport(of type: ObjectType, doing: String) throws(BackendError) {
        switch type {
        case .rsa, .ec, .hmac, .secret: break
        case .mldsa:
            throw BackendError(
                .unsupported, "\(doing): AWS KMS does not import ML-DSA keys", remedy: "Generate the key there.")
        default:
            throw BackendError(
                .unsupported,
                "\(doing): AWS KMS stores RSA, EC and HMAC keys, not \(type.rawValue) objects")
        }
    }

    private struct Material {
        /// PKCS #8, or the bytes of a secret key.
        var bytes: Secret
        var isPrivateKey: Bool
    }

    private func material(
        _ specification: KeySpecification, _ value: Secret, doing: String
    ) throws(BackendError) -> Material {
        guard specification.type == .rsa || specification.type == .ec else {
            return Material(bytes: value, isPrivateKey: false)
        }
        do throws(CryptoError) {
            let context = try context.kept { () throws(CryptoError) in try LibraryContext() }
            return Material(bytes: try PrivateKey(der: value, in: context).pkcs8(), isPrivateKey: true)
        } catch {
            throw BackendError(.unsupported, "\(doing): AWS KMS cannot store a public key without its private key")
        }
    }

    /// A private key is too long for RSA: an AES key wraps it (RFC 5649), and RSA the AES key.
    private static func wrap(
        _ material: Material, for publicKey: [UInt8], in context: LibraryContext
    ) throws(CryptoError) -> [UInt8] {
        let key = try PublicKey(subjectPublicKeyInfo: publicKey, in: context)
        if material.isPrivateKey { return try key.wrap(material.bytes) }
        return try key.encrypt(material.bytes, padding: .oaep(hash: .sha256, mgf: .sha256))
    }
}
