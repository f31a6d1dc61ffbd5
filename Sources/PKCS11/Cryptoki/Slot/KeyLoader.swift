// SPDX-License-Identifier: Apache-2.0
internal import CPKCS11
package import KMSBackend
internal import KMSClient
internal import KMSModel
internal import KMSSupport
internal import OpenSSLCrypto

/// Decides which searches a program can postpone while it loads its private keys (`Include/kms_loading.h`).
///
/// Loads that follow each other closely form a batch, such as one reading of nginx.conf. A batch searches its first keys
/// one by one, which is cheapest if the KMS has far more keys than the program. Then it also lists the names, a page at a
/// time, and never spends more time on the listing than on searches. After an outage it stops asking the KMS.
package final class KeyLoader: Sendable {
    package struct Load: Sendable {
        package var query: KeyQuery
        /// DER SubjectPublicKeyInfo; nil if the program needs it from the KMS.
        package var publicKey: [UInt8]?
        /// The name may have moved to another key since the last batch.
        package var wantsLatest: Bool

        package init(_ query: KeyQuery, publicKey: [UInt8]?, wantsLatest: Bool = false) {
            self.query = query
            self.publicKey = publicKey
            self.wantsLatest = wantsLatest
        }
    }

    /// All times are nanoseconds of `Deadline.now`.
    private struct Batch {
        let began: UInt64
        var lastLoad: UInt64
        let forks = Gate.forks
        let generation = Gate.generation
        var names: [String: [UInt8]] = [:]
        var descriptions: [String: KeyDescription] = [:]
        var canList = true
        var nextPage: PageToken?
        var searched: Set<KeyQuery> = []
        /// The last load was left to the program, so the time since then was spent on a search.
        var isSearching = false
        var searchTime: UInt64 = 0
        var listingTime: UInt64 = 0
        var hasLatest = false
        var hasWarned = false
        var testSignatures = 0

        /// A server forks its workers when it has read its configuration.
        var hasForked: Bool { forks != Gate.forks || generation != Gate.generation }

        func continues(at now: UInt64) -> Bool {
            now &- lastLoad < KeyLoader.maxPause && now &- began < KeyLoader.maxDuration && !hasForked
        }
    }

    private struct State {
        var batch: Batch?
        /// The listing of an earlier batch, for a reload during an outage.
        var earlierNames: [String: [UInt8]] = [:]
        /// The keys that the program has loaded, by their public keys.
        var loadedKeys: [[UInt8]: KeyQuery] = [:]
        var hasLoadedKeys: Bool = false
        /// The fork generation in which a server has announced its configuration.
        var announcer: UInt64?
    }

    /// A batch searches this many keys before it lists any.
    package static var maxSingleSearches: Int { 8 }
    private static var maxPause: UInt64 { 2_000_000_000 }
    private static var maxDuration: UInt64 { 60_000_000_000 }

    private let state = Locked(State())

    var loadedKeys: [[UInt8]: KeyQuery] { state.withLock { $0.loadedKeys } }
    var hasLoadedKeys: Bool { state.withLock { $0.hasLoadedKeys } }

    /// Begins a batch for a program that announces it, with the current credential and without cached results.
    func refresh(_ token: Token) throws(CKError) {
        token.fallback?.target.reload(logsIn: true)
        token.lookUpAddresses()
        token.login.forgetOutage()
        token.login.forgetRefusals()
        CallClock.restart()
        do throws(BackendError) {
            try token.login.credential.reload(token.timeouts.failoverDeadline())
        } catch let error where error.isOutage {
            token.login.noteFailure(error)
            Log.warning("cannot verify the credential of the token \"\(token.label)\" now: \(error.message)")
        } catch {
            Log.error("cannot use the credential of the token \"\(token.label)\": \(error.message)")
            let isRefusal = [.unauthenticated, .forbidden, .invalid].contains(error.kind)
            throw isRefusal ? CKError(CKR_PIN_INCORRECT) : CKError(error)
        }
        token.invalidateObjects()
        token.store.forgetListedKeys()
        let now = Deadline.now
        state.withLock { state in
            state.loadedKeys = [:]
            state.announcer = Gate.generation
            if let names = state.batch?.names, !names.isEmpty { state.earlierNames = names }
            state.batch = Batch(began: now, lastLoad: now, hasLatest: true)
        }
    }

    /// Returns the key's public key if its search can be postponed.
    func postpone(_ load: Load, on token: Token) -> [UInt8]? {
        let publicKey: [UInt8]? = decide(load, on: token)
        let isAnnounced: Bool = state.withLock { state in
            state.hasLoadedKeys = true
            if let known = load.publicKey ?? publicKey { state.loadedKeys[known] = load.query }
            return state.announcer == Gate.generation
        }
        // An init script gives a server only some seconds, and the key can be loaded without its search.
        token.timeouts.setLoading(isAnnounced && publicKey == nil && load.publicKey != nil)
        return publicKey
    }

    private func decide(_ load: Load, on token: Token) -> [UInt8]? {
        var load = load
        // A key that the cache lacks may be newer than the cache's "not found".
        if let publicKey = load.publicKey, token.store.key(withPublicKey: publicKey) == nil { load.wantsLatest = true }
        // A reload must try the KMS again, however recent the outage at the last start was.
        if state.withLock({ $0.batch?.hasForked == true }) {
            token.login.forgetOutage()
            token.store.forgetListedKeys()
        }
        let (isNewBatch, needsLatest) = state.withLock { [load] in KeyLoader.note(load, in: &$0) }
        // A program that reads its configuration again must get a replaced API key, although it is still logged in.
        let hasNewCredential = isNewBatch && token.login.credential.follow(token.timeouts.deadline())
        if isNewBatch { token.fallback?.target.reload(logsIn: false) }
        if hasNewCredential || needsLatest { token.invalidateObjects() }

        let listing = token.store.keys.keyNames
        let name = listing?.listedName(for: load.query)
        if !isOutage(token), let listing, let name, token.login.isLoggedIn,
            load.publicKey != nil || (listing.hasPublicKeys && load.query.storedID == nil)
        {
            if listed(name, for: load) == nil { listNextPage(of: listing, on: token) }
            if let publicKey = listed(name, for: load) {
                let key = state.withLock { $0.batch?.descriptions[name] } ?? described(load, by: listing, on: token)
                if let key { token.store.keep(listed: key, for: load.query) }
                return publicKey
            }
        }
        if isOutage(token), let publicKey = load.publicKey ?? lastKnownKey(name, for: load) {
            warnOnce(token)
            return publicKey
        }
        update { batch in
            if batch.searched.count < KeyLoader.maxSingleSearches { batch.searched.insert(load.query) }
            batch.isSearching = true
        }
        return nil
    }

    /// Whether the credential lacks the permission to sign with a key that it sees. Only a signature shows that.
    func isDenied(_ publicKey: [UInt8], on token: Token) -> Bool {
        guard !isOutage(token), let object = token.store.key(withPublicKey: publicKey), let key = object.key,
            key.isEnabled, key.state == .active,
            let algorithm = key.binding?.signingAlgorithm ?? KeyFamily(key.type, key.curve)?.row.signatures.first
        else { return false }
        let isTested = update { batch in
            batch.testSignatures += 1
            return batch.testSignatures <= KeyLoader.maxSingleSearches
        }
        guard isTested == true else { return false }
        do {
            try PublicKey(subjectPublicKeyInfo: publicKey, in: token.context)
                .signature(of: Random.bytes(32, in: token.context), algorithm) {
                    try token.backend.sign(
                        SignatureRequest($0, .standard($1), key: object.keyID), deadline: token.deadline())
                }
            return false
        } catch {
            guard let error = error as? BackendError else { return false }
            token.login.noteFailure(error)
            Log.warning("a test signature with the key \"\(object.title)\" failed: \(error.message)")
            return error.kind == .forbidden
        }
    }

    private static func note(_ load: Load, in state: inout State) -> (isNewBatch: Bool, needsLatest: Bool) {
        let now = Deadline.now
        let previous = state.batch.take()
        let isNew = previous?.continues(at: now) != true
        if isNew, let names = previous?.names, !names.isEmpty { state.earlierNames = names }
        var batch = (isNew ? nil : previous) ?? Batch(began: now, lastLoad: now)
        if batch.isSearching { batch.searchTime &+= now &- batch.lastLoad }
        let needsLatest = load.wantsLatest && !batch.hasLatest
        batch.lastLoad = now
        batch.isSearching = false
        if needsLatest { batch.hasLatest = true }
        state.batch = batch
        return (isNew, needsLatest)
    }

    @discardableResult
    private func update<Result>(_ body: (inout Batch) -> Result) -> Result? {
        state.withLock { state in
            guard var batch = state.batch.take() else { return nil }
            defer { state.batch = batch }
            return body(&batch)
        }
    }

    // MARK: Listing

    /// A listing without public keys confirms only the name.
    private func listed(_ name: String, for load: Load) -> [UInt8]? {
        guard let listed = state.withLock({ $0.batch?.names[name] }) else { return nil }
        guard let publicKey = load.publicKey else { return listed }
        return listed.isEmpty || listed == publicKey ? publicKey : nil
    }

    /// The key of a reference that has all that a signature needs. Whether it is the latest version is unknown.
    private func described(_ load: Load, by listing: any KeyNameListing, on token: Token) -> KeyDescription? {
        guard let id = listing.signingKey(for: load.query), let publicKey = load.publicKey,
            var key = KeyDescription(signingKey: id, name: id.text, publicKey: publicKey, in: token.context)
        else { return nil }
        key.attributes["id"] = load.query.storedID
        if key.type == .rsa { key.operations = [.sign, .decrypt] }
        return key
    }

    private func listNextPage(of listing: any KeyNameListing, on token: Token) {
        // `canList` stays false during the request, which keeps other threads from repeating it, and after a failure.
        let batch = update { batch -> Batch? in
            guard batch.canList, batch.searched.count >= KeyLoader.maxSingleSearches,
                batch.searchTime >= batch.listingTime
            else { return nil }
            batch.canList = false
            return batch
        }
        guard let (began, next) = batch?.map({ ($0.began, $0.nextPage) }) else { return }
        let start = Deadline.now
        defer { update { $0.lastLoad = Deadline.now } }
        do throws(BackendError) {
            let page = try listing.listNames(page: next, size: nil, deadline: token.deadline())
            update { batch in
                guard batch.began == began else { return }
                batch.names.merge(page.keys) { _, new in new }
                batch.descriptions.merge(page.descriptions) { _, new in new }
                batch.canList = page.next != nil
                batch.nextPage = page.next
                batch.listingTime &+= Deadline.now &- start
            }
        } catch {
            token.login.noteFailure(error)
            Log.info("the keys are searched one by one, because the listing failed: \(error.message)")
        }
    }

    // MARK: Outages

    /// Whether the KMS has failed during this batch, or just before it.
    private func isOutage(_ token: Token) -> Bool {
        let failures: [UInt64?] = [token.login.lastOutage, token.lastHang.withLock { $0 }]
        guard let outage = failures.compactMap(\.self).max(), let began = state.withLock({ $0.batch?.began }) else {
            return false
        }
        return outage &+ KeyLoader.maxPause > began
    }

    private func lastKnownKey(_ name: String?, for load: Load) -> [UInt8]? {
        guard let name, load.query.storedID == nil else { return nil }
        return state.withLock { $0.batch?.names[name] ?? $0.earlierNames[name] }.flatMap { $0.isEmpty ? nil : $0 }
    }

    private func warnOnce(_ token: Token) {
        let isFirst = update { batch in
            defer { batch.hasWarned = true }
            return !batch.hasWarned
        }
        guard isFirst == true else { return }
        Log.warning(
            "the KMS of the token \"\(token.label)\" is unreachable, so its keys are loaded without a check; their"
                + " signatures \(token.fallback == nil ? "fail" : "go to the fallback") until it is back")
    }
}
