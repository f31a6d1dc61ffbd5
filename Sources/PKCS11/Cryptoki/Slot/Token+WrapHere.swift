internal import CPKCS11
internal import KMSBackend
internal import KMSModel
internal import KMSSupport
internal import OpenSSLCrypto

// The module wraps and unwraps a key itself if the KMS cannot: for a session key, and for OAEP with two different hashes.
extension Token {
    /// Encrypts the subject with the public key of a key in the KMS.
    func wrapHere(_ subject: Object, _ wrapping: Object, _ cipher: Cipher) throws(CKError) -> Ciphertext {
        guard case .rsa(let padding, let label) = cipher, let facts = wrapping.key else {
            throw CKError(CKR_MECHANISM_INVALID)
        }
        guard subject.hasReadableValue else {
            Log.error("C_WrapKey of \"\(subject.title)\", which only the KMS may read: \(cipher.reason)")
            throw CKError(CKR_MECHANISM_PARAM_INVALID)
        }
        let value = try value(of: subject)
        let publicKey = try KeyInUse(object: wrapping, facts: facts, token: self).publicKey()
        return try CKError.failing(CKR_KEY_NOT_WRAPPABLE) { () throws(CryptoError) in
            Ciphertext(try publicKey.encrypt(value, padding: padding, label: label))
        }
    }

    /// The unwrapped value passes through this process. So a key in the KMS must permit decryption, with which the program
    /// could read that value anyway.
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

    /// Creates a session key or a token key from a value that this process has.
    ///
    /// - Parameter invalid: the error for a value that is no key of the template's type.
    func place(
        _ value: Secret, _ draft: ObjectDraft, _ function: String, _ owner: ObjectOwner, invalid: CK_RV,
        _ change: (inout KeySpecification) -> Void = { _ in }
    ) throws(CKError) -> [Object] {
        var specification = try draft.arrivingKey()
        change(&specification)
        var value = value
        if draft.objectClass == CKO_PRIVATE_KEY {
            let key = try privateKey(value, for: draft, invalid: invalid)
            specification.bits = key.kind.bits
            specification.curve = key.kind.curve
            value = try CKError.failing { () throws(CryptoError) in try key.der() }
        } else {
            specification.bits = try bits(ofSecretKey: value, for: draft, invalid: invalid)
        }
        return try make(function, [draft], specification, by: owner, on: .local) {
            (backend, specification, deadline) throws(BackendError) in
            try backend.importKey(specification, value: value, deadline: deadline)
        }
    }

    /// With `session_keys = "local"`, moves a new session key into this process if the program may read it anyway. If the
    /// KMS refuses the export, the key stays there.
    func localized(
        _ objects: [Object], _ draft: ObjectDraft, _ function: String, _ owner: ObjectOwner,
        _ change: (inout KeySpecification) -> Void = { _ in }
    ) -> [Object] {
        guard sessionKeyResidence == .local, let key = objects.first, key.keyID.kind == .transient,
            key.hasReadableValue,
            let local = try? place(value(of: key), draft, function, owner, invalid: CKR_DEVICE_ERROR, change)
        else { return objects }
        forget { $0.keyID == key.keyID }
        return local
    }

    private func privateKey(_ value: Secret, for draft: ObjectDraft, invalid: CK_RV) throws(CKError) -> PrivateKey {
        let key = try CKError.failing(invalid) { () throws(CryptoError) in try PrivateKey(der: value, in: context) }
        guard key.kind.keyType == draft.subtype else { throw CKError(invalid) }
        return key
    }

    private func bits(ofSecretKey value: Secret, for draft: ObjectDraft, invalid: CK_RV) throws(CKError) -> Int {
        guard let type = draft.subtype.flatMap(SecretKeyType.of), type.accepts(length: value.count) else {
            throw CKError(invalid)
        }
        let bits = value.count * 8
        guard draft.accepts(bits: bits) else { throw CKError(CKR_TEMPLATE_INCONSISTENT) }
        return bits
    }
}

extension Object {
    /// Whether this process has the key's value, or the KMS would export it.
    fileprivate var hasReadableValue: Bool {
        if case .exported = attributes[CKA_VALUE] { return true }
        return keyID.kind == .local
    }
}
