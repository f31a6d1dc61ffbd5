internal import CPKCS11
internal import KMSBackend
internal import KMSModel
internal import KMSSupport
internal import OpenSSLCrypto

// Wrapping and unwrapping in this process: with the keys of a session, and with OAEP of two hashes, which no KMS does.
extension Token {
    /// With the public half of a key of the KMS. The value of a key that is kept there must be one that may be read.
    func wrapHere(_ subject: Object, _ wrapping: Object, _ cipher: Cipher) throws(CKError) -> Ciphertext {
        guard case .rsa(let padding, let label) = cipher, let facts = wrapping.key else {
            throw CKError(CKR_MECHANISM_INVALID)
        }
        if subject.keyID.kind != .local {
            guard case .exported = subject.attributes[CKA_VALUE] else {
                Log.error("C_WrapKey of \"\(subject.title)\", which only the KMS may read: \(cipher.reason)")
                throw CKError(CKR_MECHANISM_PARAM_INVALID)
            }
        }
        let value = try value(of: subject)
        let publicKey = try KeyInUse(object: wrapping, facts: facts, token: self).publicKey()
        return try CKError.failing(CKR_KEY_NOT_WRAPPABLE) { () throws(CryptoError) in
            Ciphertext(try publicKey.encrypt(value, padding: padding, label: label))
        }
    }

    /// Of keys of the KMS only with those that may decrypt: with them the host could read the value anyway.
    func unwrapHere(
        _ ciphertext: Ciphertext, _ cipher: Cipher, _ key: KeyInUse, _ draft: ObjectDraft, _ owner: ObjectOwner
    ) throws(CKError) -> [Object] {
        guard key.hasRawOperation else {
            key.explainRaw(cipher.reason + "; that needs a key with the operation DECRYPT")
            throw CKError(CKR_MECHANISM_PARAM_INVALID)
        }
        let value: Secret
        do throws(CKError) {
            value = try key.open(ciphertext, cipher)
        } catch {
            throw error.rv == CKR_ENCRYPTED_DATA_INVALID ? CKError(CKR_WRAPPED_KEY_INVALID) : error
        }
        return try place(value, draft, "C_UnwrapKey", owner, invalid: CKR_WRAPPED_KEY_INVALID)
    }

    /// Makes a key of a value that this process has: a session's own, or one of the token.
    func place(
        _ value: Secret, _ draft: ObjectDraft, _ function: String, _ owner: ObjectOwner, invalid: CK_RV,
        _ change: (inout KeySpecification) -> Void = { _ in }
    ) throws(CKError) -> [Object] {
        var specification = try draft.arrivingKey()
        change(&specification)
        var value = value
        if draft.objectClass == CKO_PRIVATE_KEY {
            let key = try CKError.failing(invalid) { () throws(CryptoError) in
                try PrivateKey(der: value, in: context)
            }
            guard key.kind.keyType == draft.subtype else { throw CKError(invalid) }
            specification.bits = key.kind.bits
            specification.curve = key.kind.curve
            value = try CKError.failing { () throws(CryptoError) in try key.der() }
        } else {
            guard let subtype = draft.subtype, let type = SecretKeyType.of(subtype),
                type.accepts(length: value.count)
            else { throw CKError(invalid) }
            guard draft.accepts(bits: value.count * 8) else { throw CKError(CKR_TEMPLATE_INCONSISTENT) }
            specification.bits = value.count * 8
        }
        return try make(function, [draft], specification, by: owner, on: .local) {
            (backend, specification, deadline) throws(BackendError) in
            try backend.importKey(specification, value: value, deadline: deadline)
        }
    }
}
