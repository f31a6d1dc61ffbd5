// SPDX-License-Identifier: Apache-2.0
internal import CPKCS11
internal import KMSBackend
internal import KMSClient
internal import KMSModel
internal import KMSSupport
internal import OpenSSLCrypto
internal import Synchronization

/// Sends a slot's signatures to another slot while its KMS is down. A refusal never leads there.
package final class Fallback: Sendable {
    let target: FallbackKeys
    private let watch: OutageWatch
    private let timeoutMilliseconds: Int
    private let counters: Counters
    /// The public keys that the KMS has refused since they last signed. The empty one stands for the credential.
    private let refused: Locked<Set<[UInt8]>> = Locked([])
    private let hasRefusals: Atomic<Bool> = Atomic(false)
    private let placeholders: Locked<[CK_OBJECT_HANDLE: Object]> = Locked([:])

    init(of settings: Configuration.Slot, to token: Token, counters: Counters) {
        (target, timeoutMilliseconds, self.counters) = (FallbackKeys(token), settings.failoverMilliseconds, counters)
        watch = OutageWatch(slot: settings.label, fallback: token.label, timeoutMilliseconds: timeoutMilliseconds)
    }

    /// The deadline of a request whose caller can turn to the fallback.
    func deadline(since began: UInt64) -> Deadline {
        var deadline = Deadline(milliseconds: timeoutMilliseconds, since: began)
        deadline.allowsRetries = false
        return deadline
    }

    // MARK: Signatures

    func sign(_ prepared: PreparedSignature, _ request: SignatureRequest, with key: KeyInUse) throws(CKError) -> [UInt8]
    {
        let isPlaceholder = key.object.keyID.kind == .placeholder
        if !watch.isDown() {
            // The caller now looks up the real key.
            guard !isPlaceholder else { throw CKError(CKR_OBJECT_HANDLE_INVALID) }
            if let signature = try ask(request, key, isLastResort: false) { return signature }
            _ = watch.isDown()
        }
        if isRefused(key.publicKeyInfo, key.token) {
            Log.error(
                "key \"\(key.object.title)\" does not use the fallback: its KMS refused the key or the credential before this outage"
            )
        } else {
            do {
                let signature = try target.sign(prepared, like: key)
                counters.count(.fallbackSignatures)
                return signature
            } catch {
                if isPlaceholder || error.rv == CKR_FUNCTION_CANCELED { throw error }
            }
        }
        guard !isPlaceholder, let signature = try ask(request, key, isLastResort: true) else {
            throw CKError(CKR_OBJECT_HANDLE_INVALID)
        }
        return signature
    }

    /// Asks the slot's own KMS. Returns nil after an outage, unless nothing else is left.
    private func ask(_ request: SignatureRequest, _ key: KeyInUse, isLastResort: Bool) throws(CKError) -> [UInt8]? {
        try key.token.perform(
            "C_Sign with key \"\(key.object.title)\"", .signature, on: request.key, using: key.mechanism,
            sending: request.input.count
        ) {
            (backend, usual) throws(BackendError) in
            do throws(BackendError) {
                let signature = try key.send(
                    request, to: backend, deadline: isLastResort ? usual : deadline(since: Deadline.now))
                if hasRefusals.load(ordering: .relaxed) { updateRefusals { $0.subtract([[], key.publicKeyInfo]) } }
                return signature
            } catch {
                note(error, key)
                guard error.allowsFallback, !isLastResort else { throw error }
                watch.begin(error.message) { [self] in
                    let failure = Self.failure(on: key.token) { deadline throws(BackendError) in
                        _ = try backend.sign(request, deadline: deadline)
                    }
                    if let failure { note(failure, key) }
                    return failure?.allowsFallback != true
                }
                return nil
            }
        }
    }

    private static func failure(on token: Token, _ request: (Deadline) throws(BackendError) -> Void) -> BackendError? {
        var deadline = token.deadline()
        deadline.allowsRetries = false
        do {
            try request(deadline)
            return nil
        } catch {
            return error
        }
    }

    // MARK: Refusals

    private func note(_ error: BackendError, _ key: KeyInUse) {
        guard error.concernsOneKey || error.kind == .conflict || error.kind == .unauthenticated else { return }
        updateRefusals { $0.insert(error.kind == .unauthenticated ? [] : key.publicKeyInfo) }
    }

    private func updateRefusals(_ change: (inout Set<[UInt8]>) -> Void) {
        refused.withLock {
            change(&$0)
            hasRefusals.store(!$0.isEmpty, ordering: .relaxed)
        }
    }

    private func isRefused(_ publicKey: [UInt8], _ token: Token) -> Bool {
        (token.login.wasRefused && !token.login.isLoggedIn)
            || refused.withLock { $0.contains(publicKey) || $0.contains([]) }
    }

    // MARK: Keys that the KMS has not shown yet

    /// Notes a failed login or search.
    func noteOutage(_ error: BackendError, of token: Token, query: KeyQuery?) {
        guard error.allowsFallback else { return }
        watch.begin(error.message) {
            let failure = Self.failure(on: token) { deadline throws(BackendError) in
                guard let query else { return try token.login.probe(deadline) }
                _ = try token.store.keys.list(matching: query, page: nil, deadline: deadline)
            }
            return failure?.allowsFallback != true
        }
    }

    /// Returns an object that can sign only during this outage; nil if there is none.
    func placeholder(label: String, publicKey: [UInt8], on token: Token) -> Object? {
        guard watch.isDown(), !isRefused(publicKey, token),
            let kind = try? PublicKey(subjectPublicKeyInfo: publicKey, in: token.context).kind(),
            let digest = try? Digest.hash(publicKey, .sha256, in: token.context)
        else { return nil }
        if let known = token.store.key(withPublicKey: publicKey)?.key, !known.isEnabled || known.state != .active {
            return nil
        }
        var key = KeyDescription(
            id: KeyID(Hex.text(digest), .placeholder), name: label, type: kind.objectType, operations: [.sign])
        (key.publicKey, key.bits, key.curve, key.isManageable) = (publicKey, kind.bits, kind.curve, false)
        let objects = ObjectFactory.objects(
            ObjectSource(slotID: token.slotID, description: key, context: token.context))
        guard let object = objects.first(where: { $0.objectClass == CKO_PRIVATE_KEY }) else { return nil }
        placeholders.withLock { $0[object.handle] = object }
        return object
    }

    func placeholder(_ handle: CK_OBJECT_HANDLE) -> Object? { placeholders.withLock { $0[handle] } }
}

extension KeyInUse {
    var publicKeyInfo: [UInt8] { object.attributes.value(CKA_PUBLIC_KEY_INFO).map { Array($0) } ?? [] }
}
