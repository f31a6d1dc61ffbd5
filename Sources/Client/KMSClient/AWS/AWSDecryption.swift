internal import FoundationEssentials
package import KMSBackend
internal import KMSModel
package import KMSSupport

extension AWSKMS {
    /// Decrypt, of what was encrypted with the public key outside of AWS.
    package func decrypt(
        _ ciphertext: Ciphertext, with cipher: Cipher, key: KeyID, deadline: Deadline
    ) throws(BackendError) -> Secret {
        let doing = "decrypt"
        if let obstacle = obstacle(to: cipher) { throw BackendError(.unsupported, "\(doing): \(obstacle)") }
        guard case .rsa(.oaep(let hash, _), _) = cipher else { throw BackendError(.unsupported, doing) }
        let call = AWSCall("Decrypt", doing: doing, key: AWSKeyName(key).reference)
        var answer = try self.call(call, as: AWSPlaintext.self, deadline: deadline) { body in
            body.add("CiphertextBlob", base64: ciphertext.bytes)
            body.add("EncryptionAlgorithm", hash == .sha1 ? "RSAES_OAEP_SHA_1" : "RSAES_OAEP_SHA_256")
        }
        return Secret(wiping: &answer.bytes)
    }

    /// Why AWS cannot decrypt so; nil: it can.
    package func obstacle(to cipher: Cipher) -> String? {
        guard case .rsa(.oaep(let hash, let mgf), let label) = cipher else { return "AWS decrypts with RSA-OAEP only" }
        guard hash == mgf, hash == .sha1 || hash == .sha256 else {
            return "AWS supports OAEP only with SHA-1 or SHA-256, and with the same hash for MGF1"
        }
        return label.isEmpty ? nil : "AWS does not support OAEP labels"
    }
}
