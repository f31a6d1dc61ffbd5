// SPDX-License-Identifier: Apache-2.0
internal import CPKCS11
internal import KMSBackend
internal import KMSModel
internal import KMSSupport

// The token encrypts only what it can decrypt. No KMS exports a private key by default, so other data would be lost.
extension KeyInUse {
    /// Fails unless the KMS decrypts this padding with this private key.
    func requireDecryption(with cipher: Cipher) throws(CKError) {
        guard case .rsa(let padding, _) = cipher else { return }
        if case .oaep(let hash, let mgf) = padding { try requireBinding(.oaep, [hash, mgf]) }
        guard cipher.hasOneHash || hasRawOperation else { throw CKError(CKR_MECHANISM_PARAM_INVALID, cipher.reason) }
        if cipher.hasOneHash { try requirePossible(cipher) }
        guard !facts.allowsDecryption(cipher.hasOneHash ? padding : .raw) else { return }
        throw CKError(CKR_KEY_FUNCTION_NOT_PERMITTED, "the key's encryption policy lacks this padding")
    }

    /// Fails unless the private half of this public key could undo the encryption. A public key alone passes.
    ///
    /// - Parameter usages: the private key needs one of them.
    func requireReversal(of cipher: Cipher, by usages: [CK_ATTRIBUTE_TYPE]) throws(CKError) {
        guard let handle = facts.privateHalf, let mechanism,
            let object = token.store.object(handle) ?? token.sessionObjects.object(handle), let facts = object.key
        else { return }
        let half = KeyInUse(object: object, facts: facts, token: token, mechanism: mechanism)
        do throws(CKError) {
            try object.requireUsage(usages.first(where: object.attributes.flag) ?? CKA_DECRYPT, mechanism)
            guard try token.mechanisms.row(mechanism).mechanism.decrypt != nil else {
                throw CKError(CKR_MECHANISM_INVALID)
            }
            try half.requireDecryption(with: cipher)
        } catch {
            object.logRefusedEncryption(half.decryptionAdvice)
            throw error.logged
        }
    }

    /// Names a padding that works, or says how the key gets one.
    private var decryptionAdvice: String {
        guard object.attributes.flag(CKA_DECRYPT) else { return Object.usageAdvice }
        let paddings: [(name: String, mechanism: CK_MECHANISM_TYPE, padding: RSAPadding)] =
            [HashAlgorithm.sha256, .sha512, .sha1].map {
                ("OAEP with \($0.rawValue), also for MGF1, and no label", CKM_RSA_PKCS_OAEP, .oaep(hash: $0, mgf: $0))
            } + [("PKCS #1 v1.5", CKM_RSA_PKCS, .pkcs1V15)]
        let working = paddings.first { _, mechanism, padding in
            (try? token.mechanisms.row(mechanism))?.mechanism.decrypt != nil
                && object.allowedMechanisms?.contains(mechanism) != false
                && (try? requireDecryption(with: .rsa(padding, label: []))) != nil
        }
        return "use \(working?.name ?? "another key")"
    }
}

extension Object {
    /// Fails for a secret key that exists only in the KMS, and has none of these usages.
    func requireReversal(by usages: [CK_ATTRIBUTE_TYPE]) throws(CKError) {
        guard objectClass == CKO_SECRET_KEY, isToken, !usages.contains(where: attributes.flag),
            attributes.flag(CKA_LOCAL), attributes.flag(CKA_NEVER_EXTRACTABLE)
        else { return }
        logRefusedEncryption(Self.usageAdvice)
        throw CKError(CKR_KEY_FUNCTION_NOT_PERMITTED).logged
    }

    fileprivate static var usageAdvice: String {
        "use a key with the operation DECRYPT, which `kmsctl key update NAME --add-operations DECRYPT` adds, except with DSM"
    }

    fileprivate func logRefusedEncryption(_ advice: String) {
        Log.error("key \"\(title)\" does not encrypt, because it could never decrypt the result; \(advice)")
    }
}

extension Object.KeyFacts {
    fileprivate func allowsDecryption(_ padding: RSAPadding) -> Bool {
        decryptionPaddings?.contains { $0.allows(padding) } ?? true
    }
}
