internal import CPKCS11
internal import KMSBackend
internal import KMSClient
internal import KMSSupport
internal import OpenSSLCrypto

/// The directory of a token's objects: what the KMS last said, believed for the slot's `cache_ttl`.
///
/// It survives fork and C_Initialize, so that a worker finds its key again without the network. Threads that want to know
/// the same at the same time ask once.
final class ObjectStore: Sendable {
    private let slotID: CK_SLOT_ID
    private let backend: any Backend
    let keys: SlotKeys
    let overlay: ObjectOverlay?
    private let rules: CacheRules
    private let timeouts: LookupTimeouts
    private let context: LibraryContext
    /// Nanoseconds of a monotonic clock.
    private let now: @Sendable () -> UInt64
    private let directory = Locked(ObjectDirectory())
    private let layouts = Locked(AttributeLayouts())
    private let flights = SingleFlight<Flight, BackendError>()
    private let advice = ListingAdvice()
    /// The unsupported keys that the log has named.
    private let reported: Locked<Set<KeyID>> = Locked([])
    /// The earliest time of each key's next `recheck`.
    private let rechecks: Locked<[KeyID: Deadline]> = Locked([:])
    /// The keys that a server has loaded without a search. Each becomes an object when a signature needs it.
    private let listedKeys: Locked<[SearchScope: KeyDescription]> = Locked([:])
    private let generation: UInt64 = Gate.generation
    private var hasVersionIDs: Bool { backend.capabilities.contains(.versionIDs) }

    /// Answers to questions that were asked before an invalidation are nobody else's.
    private struct Flight: Hashable {
        let scope: SearchScope
        let epoch: UInt64
        /// The query for a name that the setting `keys` lacks.
        let unlisted: KeyQuery?
    }

    init(
        slotID: CK_SLOT_ID, backend: any Backend, settings: Configuration.Slot, context: LibraryContext,
        timeouts: LookupTimeouts, now: @escaping @Sendable () -> UInt64
    ) {
        self.now = now
        self.timeouts = timeouts
        self.slotID = slotID
        self.backend = backend
        keys = SlotKeys(backend, of: settings)
        overlay = ObjectOverlay(backend, of: settings, context: context, keys: keys)
        rules = CacheRules(seconds: settings.cacheSeconds, keys: keys)
        self.context = context
    }

    func object(_ handle: CK_OBJECT_HANDLE) -> Object? { directory.withLock { $0[handle] } }

    /// The next search asks the KMS. Handles that hosts hold stay good until its answer says otherwise.
    func invalidate() { directory.withLock { $0.invalidate() } }

    /// Without asking the KMS.
    func matching(_ template: Template) -> [Object] { directory.withLock { $0.matching(template) } }

    func key(withPublicKey info: [UInt8]) -> Object? {
        matching(Template([CKA_CLASS: CKO_PRIVATE_KEY.bytes, CKA_PUBLIC_KEY_INFO: info])).first
    }

    /// The private keys that a signature can use without a request.
    var knownPublicKeys: Set<[UInt8]> {
        let objects: [Object] = matching(Template([CKA_CLASS: CKO_PRIVATE_KEY.bytes]))
        let known: [[UInt8]] = objects.compactMap(\.publicKeyInfo)
        return Set(known + listedKeys.withLock { $0.values.compactMap(\.publicKey) })
    }

    /// An overlay changes the descriptions, so it needs its own request.
    func keep(listed key: KeyDescription, for query: KeyQuery) {
        if overlay == nil { listedKeys.withLock { $0[SearchScope(Template(privateKey: query))] = key } }
    }

    func forgetListedKeys() { listedKeys.withLock { $0 = [:] } }

    func has(certificate: Object) -> Bool {
        let types = [CKA_CLASS, CKA_SERIAL_NUMBER, CKA_VALUE]
        let values = types.map { certificate.attributes.value($0) ?? [] }
        return !matching(Template(Dictionary(uniqueKeysWithValues: zip(types, values)))).isEmpty
    }

    /// The faces of a security object that was made or changed just now.
    func insert(_ objects: [Object], of key: KeyID) {
        let settled = settled(objects)
        directory.withLock { $0.replace(key, by: settled, now: now()) }
    }

    func remove(_ key: KeyID) { insert([], of: key) }

    /// Makes sure that what is known can be searched and one more object added to it.
    ///
    /// - Parameter search: needs no room if an index has its few results.
    /// - Throws: CKR_HOST_MEMORY.
    func requireRoom(for search: Template? = nil) throws(CKError) {
        try HostMemory.require(64 * directory.withLock { search.map($0.hasIndex) == true ? 0 : $0.count })
    }

    /// The private and secret keys with this ID. It always asks the KMS, because another process may just have made one.
    func keys(withID id: [UInt8], login: Login) throws(BackendError) -> [Object] {
        let scope = SearchScope(Template([CKA_CLASS: CKO_PRIVATE_KEY.bytes, CKA_ID: id]))
        let flight = Flight(
            scope: keys.canNarrow(to: scope.query) ? scope : .everything, epoch: directory.withLock { $0.epoch },
            unlisted: nil)
        try login.renewing(deadline) { () throws(BackendError) in try fetch(flight) }
        return matching(Template([CKA_ID: id])).filter(\.isPrivateOrSecretKey)
    }

    /// The host has what it searched for. While it goes on like this, what is known is good enough.
    func noteSearch(_ scope: SearchScope) { directory.withLock { $0.noteSearch(scope, now: now()) } }

    /// All objects that match, private ones included.
    func find(_ template: Template, login: Login) throws(CKError) -> [Object] {
        // libp11 repeats its search in each worker. Requests for that would count against the KMS's quota for lists.
        if hasVersionIDs, template.label != nil, template.value(CKA_ID) != nil, Gate.generation != generation {
            let known = matching(template)
            if !known.isEmpty { return known }
        }
        let known = withoutRequest(template)
        guard known.isEmpty else { return known }
        let found = try search(template, login: login)
        guard found.isEmpty else { return found }
        if unlistedQuery(for: template) != nil {
            // A rotation may have given the label to a newer version.
            let renamed: [Object] = matching(template.without(CKA_LABEL))
            guard renamed.isEmpty else { return renamed }
        }
        var former = directory.withLock { $0.formerLabels.matching(template) }
        // A key that has lost its name in the setting `keys` still signs. A reload must not take it from its site.
        if let object = directory.withLock({ $0.formerLabels.matchingPublicKey(template) }),
            keys.mayOmit(label: object.label)
        {
            former = [object]
        }
        return former.compactMap { current($0, login: login) }.filter(template.without(CKA_LABEL).matches)
    }

    /// The key of a key reference, however old the knowledge is. The KMS still decides about each signature, and a key
    /// that it lacks ends this trust.
    private func withoutRequest(_ template: Template) -> [Object] {
        let scope: SearchScope = SearchScope(template)
        guard template.hasPublicKey, scope != .everything, Gate.isTask || Gate.generation != generation else {
            return []
        }
        guard let key = listedKeys.withLock({ $0.removeValue(forKey: scope) }) else {
            return Gate.isTask && directory.withLock { $0.wasConfirmed(scope) } ? matching(template) : []
        }
        insert(ObjectFactory.objects(ObjectSource(slotID: slotID, description: key, context: context)), of: key.id)
        return matching(template)
    }

    /// Returns the object as the KMS has it now.
    func reread(_ old: Object, login: Login) throws(BackendError) -> Object {
        let faces = try describe(old.keyID, login: login)
        guard let new = faces.first(where: { $0.handle == old.handle }), new.fingerprint != old.fingerprint else {
            return old
        }
        insert(faces, of: old.keyID)
        return new
    }

    /// Reads a disabled or inactive key again, at most every 5 seconds. A server keeps its handles and never repeats
    /// its search, so it would not notice otherwise that the key is usable again.
    func recheck(_ old: Object, login: Login) -> Object {
        let time = now()
        let isDue = rechecks.withLock { rechecks in
            guard rechecks[old.keyID]?.remaining(at: time) ?? 0 == 0 else { return false }
            rechecks[old.keyID] = Deadline(milliseconds: 5_000, since: time)
            return true
        }
        return isDue ? (try? reread(old, login: login)) ?? old : old
    }

    private func describe(_ key: KeyID, login: Login) throws(BackendError) -> [Object] {
        let description = try login.renewing(deadline) { () throws(BackendError) in
            try (overlay ?? backend).describe(key, deadline: deadline)
        }
        return ObjectFactory.objects(ObjectSource(slotID: slotID, description: description, context: context))
    }

    /// The object as it is now, under its new label; nil if the KMS no longer has it.
    private func current(_ old: Object, login: Login) -> Object? {
        var current = old
        do throws(BackendError) {
            let faces = try describe(old.keyID, login: login)
            guard let face = faces.first(where: { $0.objectClass == old.objectClass }) else { return nil }
            current = face
        } catch {
            guard error.isOutage else {
                Log.error("C_FindObjects: the key that had the label \"\(old.label)\" is gone: \(error.message)")
                return nil
            }
        }
        directory.withLock { [current] in $0.keepHandles(of: [current]) }
        return current
    }

    /// A key reference has a name and a public key, and needs no entry in the setting `keys`.
    private func unlistedQuery(for template: Template) -> KeyQuery? {
        template.hasPublicKey ? keys.unlisted(SearchScope(template).query) : nil
    }

    private func search(_ template: Template, login: Login) throws(CKError) -> [Object] {
        let scope = SearchScope(template)
        defer { noteSearch(scope) }
        guard !directory.withLock({ $0.standsIn(for: scope, rules, now: now()) }) else { return matching(template) }
        do throws(BackendError) {
            try login.renewing(deadline) { () throws(BackendError) in
                guard let query = unlistedQuery(for: template) else { return try refresh(scope) }
                try ask(scope, unlisted: query)
            }
        } catch {
            login.noteFailure(error, query: scope.query)
            guard error.lacksVerdict, directory.withLock({ $0.knows(scope) }) else {
                Log.error("C_FindObjects: \(error.message)")
                throw CKError(error, .search)
            }
            directory.withLock { $0.noteMiss(now: now()) }
            Log.warning("C_FindObjects: using the cached key list: \(error.message)")
        }
        return matching(template)
    }

    // MARK: -

    /// By when the KMS must have answered. Each answer restarts the clock, so that a long list may take its time while
    /// its pages arrive.
    private var deadline: Deadline { timeouts.deadline() }

    private func refresh(_ scope: SearchScope) throws(BackendError) {
        try ask(scope)
        guard case .id(_, let objectClass) = scope, !hasVersionIDs, !directory.withLock({ $0.has(scope) }) else {
            return
        }
        // pkcs11-tool looks for a private key before it takes a secret key, which has no default ID.
        if objectClass == CKO_SECRET_KEY || (objectClass == CKO_PRIVATE_KEY && backend.findsDefaultIDs) { return }
        // Any other ID may be in a list of everything only.
        if !directory.withLock({ $0.answers(scope, rules, now: now()) }) { try ask(.everything) }
    }

    /// Asks the KMS unless the directory has the answer.
    private func ask(_ scope: SearchScope, unlisted: KeyQuery? = nil) throws(BackendError) {
        while true {
            let epoch: UInt64? = directory.withLock { directory in
                let isKnown: Bool =
                    unlisted == nil
                    ? directory.answers(scope, rules, now: now())
                    : directory.answers(unlisted: scope, rules, now: now())
                return isKnown ? nil : directory.epoch
            }
            guard let epoch else { return }
            let isNarrow: Bool = unlisted != nil || keys.canNarrow(to: scope.query)
            let flight = Flight(scope: isNarrow ? scope : .everything, epoch: epoch, unlisted: unlisted)
            let (outcome, isOwn) = flights.run(flight, deadline: deadline) { () throws(BackendError) in
                try fetch(flight)
            }
            switch outcome {
            case .done: return CallClock.restart()
            // The other thread's time was over, and this one's is not.
            case .failed(let error) where !isOwn && error.kind == .timedOut && !deadline.isOver: continue
            case .failed(let error): throw error
            case .waitedInVain: throw BackendError(.timedOut, "another thread's listing took too long")
            }
        }
    }

    private func fetch(_ flight: Flight) throws(BackendError) {
        let scope = flight.scope
        let query: KeyQuery = flight.unlisted ?? scope.query
        let began = now()
        let known = KnownObjects(scope == .everything ? directory.withLock { $0.all } : [])
        var objects: [Object] = []
        var unsupported: [KeyDescription] = []
        var count = 0
        var page: PageToken?
        repeat {
            // For a page and what is made of it, and for the tables of all objects.
            guard page == nil || HostMemory.has(16 << 20 + 512 * objects.count) else {
                throw BackendError(.noMemory, "there is not enough memory for more than \(count) keys")
            }
            let answer =
                if let overlay { try overlay.listKeys(matching: query, page: page, deadline: deadline) } else {
                    try keys.list(matching: query, page: page, deadline: deadline)
                }
            CallClock.restart()
            flights.extend(flight, to: deadline)
            count += answer.keys.count
            for description in answer.keys {
                guard description.unsupportedType == nil else {
                    unsupported.append(description)
                    continue
                }
                let source = ObjectSource(slotID: slotID, description: description, context: context)
                objects += known.objects(source) ?? settled(ObjectFactory.objects(source))
            }
            page = answer.next
        } while page != nil
        unsupported.removeAll { key in reported.withLock { !$0.insert(key.id).inserted } }
        if let warning = unsupported.unsupportedKeysWarning { Log.warning(warning) }
        directory.withLock { [objects] in
            $0.merge(
                objects, for: scope, askedAt: began, now: now(), epoch: flight.epoch, rules: rules,
                keepsAll: flight.unlisted != nil)
        }
        if scope == .everything, !keys.areNamed { advice.note(count, nanoseconds: now() &- began) }
    }

    private func settled(_ objects: [Object]) -> [Object] {
        objects.map { object in layouts.withLock { object.settled(&$0) } }
    }
}

/// Objects by their keys, so that a new listing need not make again what has not changed: that takes time, and twice
/// the memory while both are there.
private struct KnownObjects {
    private let objects: [Object]
    private var places: [KeyID: Range<Int>]

    init(_ objects: [Object]) {
        self.objects = objects
        places = Dictionary(minimumCapacity: objects.count / 2)
        for (index, object) in objects.enumerated() {
            // The faces of a key are next to each other.
            let start = places[object.keyID].flatMap { $0.upperBound == index ? $0.lowerBound : nil } ?? index
            places[object.keyID] = start..<index + 1
        }
    }

    /// nil when the KMS says something new of the key.
    func objects(_ source: ObjectSource) -> [Object]? {
        guard let place = places[source.description.id], objects[place.lowerBound].fingerprint == source.fingerprint
        else { return nil }
        return Array(objects[place])
    }
}
