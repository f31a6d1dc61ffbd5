internal import CPKCS11
internal import KMSBackend
internal import KMSModel
internal import KMSSupport
internal import OpenSSLCrypto

extension Token {
    /// The key of an operation, once everything is checked that the standard asks for.
    ///
    /// - Parameters:
    ///   - usage: the attribute that must be true.
    ///   - classes: what the key may be.
    /// - Throws: CKR_KEY_HANDLE_INVALID, CKR_KEY_TYPE_INCONSISTENT, CKR_KEY_SIZE_RANGE,
    ///   CKR_KEY_FUNCTION_NOT_PERMITTED, CKR_MECHANISM_INVALID for one that the key does not allow.
    func key(
        _ handle: CK_OBJECT_HANDLE, for usage: CK_ATTRIBUTE_TYPE, _ classes: [CK_OBJECT_CLASS],
        _ row: MechanismTable.Row
    ) throws(CKError) -> KeyInUse {
        var object = try object(handle, or: CKR_KEY_HANDLE_INVALID)
        if object.isToken, object.key?.obstacle(to: usage) != nil { object = store.recheck(object, login: login) }
        if object.key?.lastSeconds != nil, usage == CKA_SIGN { warnOfExpiry(object, rereading: true) }
        guard let facts = object.key, classes.contains(object.objectClass) else {
            throw CKError(object.key == nil ? CKR_KEY_HANDLE_INVALID : CKR_KEY_TYPE_INCONSISTENT)
        }
        try row.mechanism.check(facts)
        try object.requireUsage(usage, row.mechanism.type)
        if usage == CKA_ENCRYPT { try object.requireReversal(by: [CKA_DECRYPT]) }
        return KeyInUse(object: object, facts: facts, token: self, mechanism: row.mechanism.type)
    }

    /// - Parameter rereading: a server holds its key for months, in which the date may have moved.
    func warnOfExpiry(_ object: Object, rereading: Bool) {
        guard object.objectClass == CKO_PRIVATE_KEY, KeyDescription.expiryNotice(object.key?.lastSeconds) != nil,
            notices.isDue(object.handle)
        else { return }
        let current = rereading ? store.recheck(object, login: login) : object
        guard let notice = KeyDescription.expiryNotice(current.key?.lastSeconds) else { return }
        Log.warning("key \"\(object.title)\" \(notice), and does not sign after that. \(KeyDescription.expiryRemedy)")
    }

    // MARK: Values

    /// The value of an object that may be read.
    func value(of object: Object) throws(CKError) -> Secret {
        try perform("the value of \"\(object.title)\"", .management, on: object.keyID) {
            (backend, deadline) throws(BackendError) in
            try backend.export(object.keyID, deadline: deadline)
        }
    }

    /// The attributes of an object, with those that only an export tells, where it may be read.
    func readableAttributes(_ object: Object) throws(CKError) -> AttributeSet {
        var attributes = object.attributes
        let value = try value(of: object)
        guard object.objectClass == CKO_PRIVATE_KEY else {
            value.withBytes { attributes.set(CKA_VALUE, $0) }
            return attributes
        }
        try CKError.failing(CKR_DEVICE_ERROR) { () throws(CryptoError) in
            try attributes.setSecrets(PrivateKey(der: value, in: context).components())
        }
        return attributes
    }
}

extension Object {
    /// - Throws: CKR_KEY_FUNCTION_NOT_PERMITTED, CKR_MECHANISM_INVALID.
    func requireUsage(_ usage: CK_ATTRIBUTE_TYPE, _ mechanism: CK_MECHANISM_TYPE) throws(CKError) {
        guard attributes.flag(usage), let key else {
            throw CKError(
                CKR_KEY_FUNCTION_NOT_PERMITTED,
                "the KMS does not permit this key, or this version of it, to \(AttributeTable.row(usage)?.storedName ?? "do this"): \(AttributeTable.name(of: usage)) is not set"
            )
        }
        if let obstacle = key.obstacle(to: usage) {
            Log.error("key \"\(title)\" cannot be used: \(obstacle)" + Refusal.suffix(mechanism, nil))
            throw CKError(CKR_KEY_FUNCTION_NOT_PERMITTED).logged
        }
        guard allowedMechanisms?.contains(mechanism) ?? true else {
            throw CKError(CKR_MECHANISM_INVALID, CKA_ALLOWED_MECHANISMS, "lacks the mechanism")
        }
    }
}

extension Object.KeyFacts {
    /// Why the KMS lets the key not do this now; nil: it does. A key that is no longer active protects nothing new, but
    /// what it has protected can still be read and checked.
    fileprivate func obstacle(to usage: CK_ATTRIBUTE_TYPE) -> String? {
        guard isEnabled else { return "it is disabled at the KMS; enable it there" }
        switch state {
        case .active: return nil
        case .deactivated, .compromised:
            guard ![CKA_DECRYPT, CKA_VERIFY, CKA_VERIFY_RECOVER, CKA_UNWRAP].contains(usage) else { return nil }
            if state == .deactivated, lastSeconds ?? .max < Timestamp.now.seconds,
                let notice = KeyDescription.expiryNotice(lastSeconds)
            {
                return "it \(notice), and is Deactivated at the KMS; extend its date there, or use a new key"
            }
            return "it is \(state.rawValue) at the KMS, and such a key only decrypts, verifies and unwraps"
        case .preActive: return "it is PreActive at the KMS; activate it there, or wait for its activation date"
        case .destroyed, .deleted: return "it is \(state.rawValue) at the KMS"
        }
    }
}

extension AttributeSet {
    /// The secret parts of a private key.
    fileprivate mutating func setSecrets(_ components: PrivateKey.Components) {
        switch components {
        case .ec(_, let scalar): scalar.withBytes { set(CKA_VALUE, $0) }
        case .seeded(_, let seed): seed.withBytes { set(CKA_SEED, $0) }
        case .rsa(let key):
            for (type, value) in [
                (CKA_PRIVATE_EXPONENT, key.privateExponent), (CKA_PRIME_1, key.prime1), (CKA_PRIME_2, key.prime2),
                (CKA_EXPONENT_1, key.exponent1), (CKA_EXPONENT_2, key.exponent2),
                (CKA_COEFFICIENT, key.coefficient),
            ] {
                value?.withBytes { set(type, $0) }
            }
        }
    }
}
