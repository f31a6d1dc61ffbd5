// SPDX-License-Identifier: Apache-2.0
internal import CPKCS11
internal import KMSBackend
internal import KMSClient
internal import KMSModel
internal import KMSSupport

/// The keys of a fallback slot, found by their public key.
final class FallbackKeys: Sendable {
    let token: Token
    private let known: Locked<[[UInt8]: Object]> = Locked([:])
    private let logins: SingleFlight<Bool, CKError> = SingleFlight()

    /// The keys that the slot has refused to sign with. Reading a key does not show that.
    private let denied: Locked<[[UInt8]: Deadline]> = Locked([:])

    /// When a readiness check may next list all keys of the slot.
    private let nextListing: Locked<Deadline> = Locked(Deadline(milliseconds: 0))

    init(_ token: Token) {
        self.token = token
        token.login.pauseAfterRefusals()
    }

    /// Lets the workers that are forked next inherit the current credentials. No problem of a fallback stops a server.
    ///
    /// - Parameter logsIn: whether the workers also inherit the addresses and a session.
    func reload(logsIn: Bool) {
        defer { token.fallback?.target.reload(logsIn: logsIn) }
        if logsIn { token.login.forgetRefusals() }
        CallClock.restart()
        do {
            try token.login.rereadConfigured(token.timeouts.failoverDeadline())
        } catch {
            return Log.error(
                "cannot use the new credential of the fallback \"\(token.label)\", so the old one stays in use: "
                    + error.message)
        }
        guard logsIn else { return }
        token.lookUpAddresses()
        if (try? token.login.canRead(deadline: token.timeouts.failoverDeadline())) != true {
            Log.warning(
                "the fallback \"\(token.label)\" cannot sign: it is down, or rejects the login; run `kmsctl doctor`")
        }
    }

    /// Looks up a key before an outage needs it, or reads it again. Returns whether the slot can use it.
    func check(_ publicKey: [UInt8], label: String) -> Bool {
        var found: Object? = known.withLock { $0[publicKey] }
        do throws(BackendError) {
            if let old = found { found = try token.store.reread(old, login: token.login) }
        } catch {
            guard error.concernsOneKey else { return true }
            found = nil
            token.invalidateObjects()
        }
        if found?.isUsablePrivateKey != true {
            let mayList: Bool = nextListing.withLock { $0.isOver }
            do {
                found = try search(publicKey, label, mayList: mayList)
            } catch {
                return false
            }
            if mayList, found?.label != label { nextListing.withLock { $0 = Deadline(milliseconds: 600_000) } }
        }
        known.withLock { [found] in $0[publicKey] = found }
        return found != nil && denied.withLock { $0[publicKey]?.isOver ?? true }
    }

    func sign(_ prepared: PreparedSignature, like original: KeyInUse) throws(CKError) -> [UInt8] {
        let (publicKey, label) = (original.publicKeyInfo, original.object.label)
        do throws(CKError) {
            var found = known.withLock { $0[publicKey] }
            if found == nil { found = try find(publicKey, label) }
            guard let object = found, let facts = object.key
            else {
                Log.error(
                    "the fallback \"\(token.label)\" has no usable key with the public key of \"\(label)\"; run `kmsctl doctor`"
                )
                throw CKError(CKR_DEVICE_ERROR)
            }
            let key = KeyInUse(object: object, facts: facts, token: token)
            let signature = try prepared.sign(with: key)
            // The key's name may have moved since the search, and some KMSs choose the padding themselves.
            if try original.publicKey().obstacle == nil {
                try SignatureCheck(which: .on).check(signature, of: prepared, by: original)
            }
            if object.keyID.kind == .stored { known.withLock { $0[publicKey] = object } }
            denied.withLock { $0[publicKey] = nil }
            return signature
        } catch {
            guard error.rv != CKR_FUNCTION_CANCELED else { throw error }
            if error.rv == CKR_KEY_FUNCTION_NOT_PERMITTED {
                denied.withLock { $0[publicKey] = Deadline(milliseconds: 1_800_000) }
            }
            if known.withLock({ $0.removeValue(forKey: publicKey) }) != nil { token.invalidateObjects() }
            throw CKError(CKR_DEVICE_ERROR).logged
        }
    }

    /// The fallback can be down too, and have a fallback of its own.
    private func find(_ publicKey: [UInt8], _ label: String) throws(CKError) -> Object? {
        func placeholder() -> Object? {
            token.fallback?.placeholder(for: KeyQuery(label: label), publicKey: publicKey, on: token)
        }
        if let object = placeholder() { return object }
        do {
            return try search(publicKey, label)
        } catch {
            guard let object = placeholder() else { throw error }
            return object
        }
    }

    private func search(_ publicKey: [UInt8], _ label: String, mayList: Bool = true) throws(CKError) -> Object? {
        let (outcome, _) = logins.run(true, deadline: token.deadline()) { () throws(CKError) in
            guard try !token.login.canRead(deadline: token.timeouts.deadline()) else { return }
            Log.error("the fallback \"\(token.label)\" has no credential; set its api_key")
            throw CKError(CKR_DEVICE_ERROR)
        }
        guard case .done = outcome else {
            Log.error("cannot log in to the fallback \"\(token.label)\"; run `kmsctl doctor`")
            throw CKError(CKR_DEVICE_ERROR)
        }
        func first(_ values: [CK_ATTRIBUTE_TYPE: [UInt8]]) throws(CKError) -> Object? {
            try token.store.find(Template(values), login: token.login).first(where: \.isUsablePrivateKey)
        }
        // The same name is likely, and saves a listing.
        if !label.isEmpty, let object = try? first([CKA_PUBLIC_KEY_INFO: publicKey, CKA_LABEL: Array(label.utf8)]) {
            return object
        }
        guard mayList else {
            return token.store.key(withPublicKey: publicKey).flatMap { $0.isUsablePrivateKey ? $0 : nil }
        }
        return try first([CKA_PUBLIC_KEY_INFO: publicKey])
    }
}

extension Object {
    fileprivate var isUsablePrivateKey: Bool {
        objectClass == CKO_PRIVATE_KEY && key?.isEnabled == true && key?.state == .active && attributes.flag(CKA_SIGN)
    }
}
