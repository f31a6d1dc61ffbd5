// SPDX-License-Identifier: Apache-2.0
internal import CPKCS11
package import KMSBackend
package import KMSClient
internal import KMSModel
package import KMSSupport
internal import OpenSSLCrypto

/// Lets another slot sign while a slot's KMS is down. A refusal never leads there.
package final class Fallback: Sendable {
    let target: FallbackKeys
    let refusals: Refusals = Refusals()
    private let watch: OutageWatch
    private let counters: Counters
    private let placeholders: Locked<[CK_OBJECT_HANDLE: (object: Object, query: KeyQuery)]> = Locked([:])

    package init(of settings: Configuration.Slot, _ backend: any Backend, to token: Token, counters: Counters) {
        target = FallbackKeys(token)
        self.counters = counters
        watch = OutageWatch(slot: settings.label, fallback: token.label) { () throws(BackendError) in
            var deadline = Deadline(milliseconds: settings.failoverMilliseconds)
            deadline.allowsRetries = false
            try backend.health(deadline: deadline)
        }
    }

    // MARK: Signatures

    /// - Throws: CKR_OBJECT_HANDLE_INVALID for a placeholder whose outage is over. The caller then looks up the real key.
    func role(for key: KeyInUse) throws(CKError) -> SignaturePlan.FallbackRole {
        guard key.object.keyID.kind == .placeholder else {
            return watch.isDiverted(.key(key.publicKeyInfo)) ? .first : .standby
        }
        guard skipsLookup(query(of: key)) else { throw CKError(CKR_OBJECT_HANDLE_INVALID) }
        return .first
    }

    func sign(_ prepared: PreparedSignature, like key: KeyInUse, before deadline: Deadline) -> Result<[UInt8], CKError>
    {
        guard !isRefused(key.publicKeyInfo, key.token) else {
            Log.error(
                "key \"\(key.object.title)\" does not use the fallback: its KMS refused the key or the credential before this outage"
            )
            return .failure(CKError(CKR_DEVICE_ERROR).logged)
        }
        // A task is interrupted when its time is over. A blocking caller gets the share that its plan allows.
        let spent: Int = Gate.isTask ? 0 : target.token.timeouts.deadlineMilliseconds - deadline.remaining
        return CallClock.run(spent: spent) {
            Result { () throws(CKError) in
                let signature: [UInt8] = try target.sign(prepared, like: key)
                counters.count(.fallbackSignatures)
                return signature
            }
        }
    }

    /// Notes a signature by the slot's own KMS.
    func noteSignature(by key: KeyInUse, wasDiverted: Bool) {
        refusals.clear(key.publicKeyInfo)
        if wasDiverted { watch.endDiversion(of: .key(key.publicKeyInfo)) }
    }

    /// Notes a failed signature of the slot's own KMS.
    func note(_ error: BackendError, of request: SignatureRequest, _ key: KeyInUse) {
        guard error.allowsFallback else { return refusals.note(error, of: request, publicKey: key.publicKeyInfo) }
        let isLookup: Bool = request.key.kind == .placeholder
        let subject: OutageWatch.Subject = isLookup ? .lookup(query(of: key)) : .key(key.publicKeyInfo)
        watch.divert(subject, after: error, named: "key \"\(key.object.title)\"")
        watch.startCheck()
    }

    /// Notes the result of a readiness check, so that no client has to find an outage or a revoked credential.
    func noteReadiness(_ failure: BackendError?) {
        guard let failure else { return refusals.clear([]) }
        guard failure.allowsFallback else { return refusals.note(failure, of: nil, publicKey: []) }
        watch.suspectSlot()
        watch.startCheck()
    }

    private func isRefused(_ publicKey: [UInt8], _ token: Token) -> Bool {
        (!token.login.isLoggedIn && token.login.wasRefused) || refusals.holds(publicKey)
    }

    // MARK: Keys that the KMS has not shown yet

    /// Notes a failed login or search. A server's master process starts no task, so this starts no check.
    func noteOutage(_ error: BackendError, query: KeyQuery?) {
        guard error.allowsFallback else { return }
        watch.divert(.lookup(query ?? KeyQuery()), after: error, named: nil)
    }

    /// Fails unless the KMS would show the key of a placeholder now.
    func testLookup(of key: KeyInUse, before deadline: Deadline) throws(BackendError) {
        let query: KeyQuery = query(of: key)
        if key.token.login.isLoggedIn, query != KeyQuery() {
            _ = try key.token.store.keys.list(matching: query, page: nil, deadline: deadline)
        } else {
            try key.token.login.probe(deadline)
        }
        watch.endOutage()
    }

    private func query(of placeholder: KeyInUse) -> KeyQuery {
        placeholders.withLock { $0[placeholder.object.handle]?.query } ?? KeyQuery()
    }

    private func skipsLookup(_ query: KeyQuery) -> Bool {
        watch.isDiverted(.lookup(KeyQuery())) || watch.isDiverted(.lookup(query))
    }

    /// Returns an object that can sign only during this outage; nil if there is none.
    func placeholder(for query: KeyQuery, publicKey: [UInt8], on token: Token) -> Object? {
        guard skipsLookup(query), !isRefused(publicKey, token),
            let digest = try? Digest.hash(publicKey, .sha256, in: token.context),
            let key = KeyDescription(
                signingKey: KeyID(Hex.text(digest), .placeholder), name: token.name(in: query), publicKey: publicKey,
                in: token.context)
        else { return nil }
        if let known = token.store.key(withPublicKey: publicKey)?.key, !known.isEnabled || known.state != .active {
            return nil
        }
        let objects = ObjectFactory.objects(
            ObjectSource(slotID: token.slotID, description: key, context: token.context))
        guard let object = objects.first(where: { $0.objectClass == CKO_PRIVATE_KEY }) else { return nil }
        placeholders.withLock { $0[object.handle] = (object, query) }
        return object
    }

    func placeholder(_ handle: CK_OBJECT_HANDLE) -> Object? { placeholders.withLock { $0[handle]?.object } }
}

extension KeyInUse {
    var publicKeyInfo: [UInt8] { object.publicKeyInfo ?? [] }
}
