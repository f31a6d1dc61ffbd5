// SPDX-License-Identifier: Apache-2.0
internal import CPKCS11
internal import KMSBackend
internal import KMSClient
internal import KMSModel
internal import KMSSupport

/// The keys of a fallback slot, found by their public key. The slot gets no request before it is needed.
final class FallbackKeys: Sendable {
    let token: Token
    private let known: Locked<[[UInt8]: Object]> = Locked([:])
    private let logins: SingleFlight<Bool, CKError> = SingleFlight()

    init(_ token: Token) { self.token = token }

    /// Lets the workers that are forked next inherit the current credentials.
    func reloadCredential() throws(CKError) {
        do {
            try token.login.rereadConfigured(token.deadline())
        } catch {
            Log.error("cannot use the new credential of the fallback \"\(token.label)\": \(error.message)")
            throw CKError(CKR_PIN_INCORRECT)
        }
        try token.fallback?.target.reloadCredential()
    }

    func sign(_ prepared: PreparedSignature, like original: KeyInUse) throws(CKError) -> [UInt8] {
        let (publicKey, label) = (original.publicKeyInfo, original.object.label)
        CallClock.restart()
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
            return signature
        } catch {
            guard error.rv != CKR_FUNCTION_CANCELED else { throw error }
            if known.withLock({ $0.removeValue(forKey: publicKey) }) != nil { token.invalidateObjects() }
            throw CKError(CKR_DEVICE_ERROR).logged
        }
    }

    /// The fallback can be down too, and have a fallback of its own.
    private func find(_ publicKey: [UInt8], _ label: String) throws(CKError) -> Object? {
        func placeholder() -> Object? { token.fallback?.placeholder(label: label, publicKey: publicKey, on: token) }
        if let object = placeholder() { return object }
        do {
            return try search(publicKey, label)
        } catch {
            guard let object = placeholder() else { throw error }
            return object
        }
    }

    private func search(_ publicKey: [UInt8], _ label: String) throws(CKError) -> Object? {
        let (outcome, _) = logins.run(true, deadline: token.deadline()) { () throws(CKError) in
            guard try !token.login.canRead(deadline: token.lookupDeadline()) else { return }
            Log.error("the fallback \"\(token.label)\" has no credential; set its api_key")
            throw CKError(CKR_DEVICE_ERROR)
        }
        guard case .done = outcome else {
            Log.error("cannot log in to the fallback \"\(token.label)\"; run `kmsctl doctor`")
            throw CKError(CKR_DEVICE_ERROR)
        }
        func first(_ values: [CK_ATTRIBUTE_TYPE: [UInt8]]) throws(CKError) -> Object? {
            try token.store.find(Template(values), login: token.login).first {
                $0.objectClass == CKO_PRIVATE_KEY && $0.key?.isEnabled == true && $0.key?.state == .active
            }
        }
        // The same name is likely, and saves a listing.
        if !label.isEmpty, let object = try? first([CKA_PUBLIC_KEY_INFO: publicKey, CKA_LABEL: Array(label.utf8)]) {
            return object
        }
        return try first([CKA_PUBLIC_KEY_INFO: publicKey])
    }
}
