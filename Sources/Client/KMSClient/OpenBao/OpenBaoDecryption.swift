internal import FoundationEssentials
package import KMSBackend
internal import KMSModel
package import KMSSupport
internal import KMSTransport

extension OpenBaoTransit {
    package func decrypt(
        _ ciphertext: Ciphertext, with cipher: Cipher, key: KeyID, deadline: Deadline
    ) throws(BackendError) -> Secret {
        let doing = "decrypt"
        let id = try OpenBaoKeyID(key, doing: doing)
        if let obstacle = obstacle(to: cipher) { throw BackendError(.unsupported, "\(doing): \(obstacle)") }
        var bytes = ciphertext.bytes
        var body = JSONText(reserving: 256 + bytes.count / 3 * 4)
        if case .symmetric(_, _, let iv, let associatedData, _) = cipher {
            bytes = iv + bytes + ciphertext.tag
            if !associatedData.isEmpty { body.add("associated_data", base64: associatedData) }
        }
        body.add("ciphertext", id.prefix + Data(bytes).base64EncodedString())
        let answer = try call(
            "decrypt/\(id.name)", body, as: OpenBaoResult.self, doing: doing, deadline: deadline)
        // Of nothing there is nothing.
        guard var plaintext = Data(base64Encoded: answer.plaintext ?? "") else {
            throw BackendError(.protocolViolation, "\(doing): the KMS response has no plaintext")
        }
        return Secret(wiping: &plaintext)
    }

    package func stream(
        _ direction: CipherDirection, with cipher: Cipher, key: KeyID, deadline: Deadline
    ) throws(BackendError) -> any CipherStream {
        guard direction == .decrypt else { throw BackendError(.unsupported, "this KMS cannot encrypt") }
        return CollectingStream { [self] ciphertext, deadline throws(BackendError) in
            try decrypt(ciphertext, with: cipher, key: key, deadline: deadline)
        }
    }

    /// Why Transit does not take what was encrypted so; nil: it does.
    package func obstacle(to cipher: Cipher) -> String? {
        switch cipher {
        case .rsa(.oaep(hash: .sha256, mgf: .sha256), let label) where label.isEmpty: nil
        case .rsa: "the KMS decrypts only OAEP with SHA-256, MGF1 with SHA-256, and no label"
        case .symmetric(.aes, .gcm, let iv, _, let tagLength) where iv.count == 12 && tagLength == 16: nil
        case .symmetric: "the KMS decrypts only GCM with a 12-byte IV and a 16-byte tag"
        }
    }
}
