package import CPKCS11
package import KMSBackend
package import KMSClient
package import KMSSupport
package import KMSTransport
package import OpenSSLCrypto
internal import Synchronization

/// The KMS behind a slot: its backend, what it can do, its objects and the login.
package final class Token: Sendable {
    let slotID: CK_SLOT_ID
    let label: String
    let endpoint: String
    let backend: any Backend
    package let mechanisms: MechanismTable
    let context: LibraryContext
    package let login: Login
    private let serialNumber: String
    let store: ObjectStore
    let sharedNames: SharedNames
    let defaultUsages: DefaultUsages
    let sessionObjects = SessionObjects()
    private let givenCertificates: GivenCertificates
    let localKeys: LocalKeys
    let timeouts: LookupTimeouts
    let schedule: SignaturePlan.Schedule
    let hedgeBudget: HedgeBudget = HedgeBudget()
    let signatureCheck: SignatureCheck
    let signatureLimit: SignatureLimit?
    let batcher: SignatureBatcher?
    let publicKeys: PublicKeyCache = PublicKeyCache()
    /// Where the keys live that a session generates, and the readable ones that it unwraps or derives.
    let sessionKeyResidence: Residence
    let fallback: Fallback?
    let notices: Notices = Notices()
    let pairs: Locked<PairHistory> = Locked(PairHistory())
    /// The keys that searches have found by a label that they no longer have.
    let usedVersions: Locked<[KeyID: (label: String, key: KeyDescription)]> = Locked([:])
    private let listsAllKeyTypes: Bool
    let keyLoader = KeyLoader()
    let keeper: ReadinessKeeper
    /// The fork generation that has started the readiness checks.
    let readyGeneration: Atomic<UInt64> = Atomic(.max)
    let transport: (any HTTPTransport)?
    let counters: Counters
    /// When a login or search last timed out, in any slot with these endpoints.
    let lastHang: Locked<UInt64?>
    private let taskLogins = SingleFlight<Int, CKError>()
    /// Said once.
    private let hasAdvised = Atomic(false)

    package init(
        slotID: CK_SLOT_ID, settings: Configuration.Slot, endpoint: String, backend: any Backend,
        context: LibraryContext, fallback: Fallback? = nil, transport: (any HTTPTransport)? = nil,
        lastHang: Locked<UInt64?> = Locked(nil), owners: CredentialOwners = CredentialOwners(),
        now: @escaping @Sendable () -> UInt64 = { Deadline.now }
    ) {
        self.slotID = slotID
        label = settings.label
        listsAllKeyTypes = settings.listsAllKeyTypes
        self.endpoint = endpoint
        self.backend = backend
        self.fallback = fallback
        self.context = context
        localKeys = LocalKeys(in: context)
        mechanisms = MechanismTable(backend.capabilities, imitatesX931: settings.imitatesX931)
        timeouts = LookupTimeouts(settings, hasFallback: fallback != nil)
        schedule = SignaturePlan.Schedule(settings)
        keeper = ReadinessKeeper(settings)
        self.transport = transport
        counters = transport?.counters ?? Counters()
        self.lastHang = lastHang
        signatureCheck = SignatureCheck(which: settings.verifiedSignatures)
        signatureLimit = SignatureLimit(settings)
        batcher = SignatureBatcher(backend, settings)
        sessionKeyResidence = settings.hasLocalSessionKeys ? .local : .transient
        login = Login(
            backend: backend, configured: settings.credential, reference: settings.apiKeyReference,
            missing: settings.missingCredential.map { "\($0.cause). \($0.remedy)" },
            endpoints: settings.endpoints, owners: owners, context: context)
        owners.add(settings, login.credential)
        store = ObjectStore(
            slotID: slotID, backend: backend, settings: settings, context: context, timeouts: timeouts, now: now)
        sharedNames = SharedNames(in: store)
        defaultUsages = settings.defaultUsages
        givenCertificates = GivenCertificates(settings.certificates, slotID: slotID, context: context)
        serialNumber = settings.serialNumber(at: endpoint, in: context)
        login.onOutage.withLock {
            $0 = { error, query in
                if error.kind == .timedOut { lastHang.withLock { $0 = Deadline.now } }
                fallback?.noteOutage(error, query: query)
            }
        }
    }

    /// By when the C_ call that has just begun must have answered.
    func deadline() -> Deadline { timeouts.wholeDeadline() }

    /// For key generation: the primes of a long RSA key take a busy KMS many seconds, and a second try would make a
    /// second key.
    func longDeadline() -> Deadline {
        Deadline(milliseconds: max(timeouts.deadlineMilliseconds, 120_000), since: CallClock.began)
    }

    package func login(_ userType: CK_USER_TYPE, pin: Input) throws(CKError) {
        guard Gate.isTask, userType == CKU_USER, !login.isLoggedIn else { return try performLogin(userType, pin: pin) }
        // After an outage, every waiting handshake of a server logs in. One request serves all that have the same PIN.
        var hasher = Hasher()
        hasher.combine(bytes: try pin.bytes())
        let (outcome, isOwn) = taskLogins.run(hasher.finalize(), deadline: deadline()) { () throws(CKError) in
            try performLogin(userType, pin: pin)
        }
        switch outcome {
        case .done: if !isOwn { try performLogin(userType, pin: pin) }
        case .failed(let error): throw error
        case .waitedInVain: throw CKError(CKR_DEVICE_ERROR)
        }
    }

    private func performLogin(_ userType: CK_USER_TYPE, pin: Input) throws(CKError) {
        let isFresh = try login.login(userType, pin: pin, deadline: timeouts.deadline())
        // Another credential sees other objects.
        if isFresh { store.invalidate() }
    }

    package func logout() throws(CKError) {
        try login.logout(deadline: deadline())
        endPrivateSessionObjects()
        store.forgetListedKeys()
        store.invalidate()
    }

    // MARK: Objects

    /// Returns the public key of a private key whose search the program can postpone until it uses the key.
    package func postpone(_ load: KeyLoader.Load) -> [UInt8]? { keyLoader.postpone(load, on: self) }

    /// The name of the key that a search is for; empty if that is unknown.
    func name(in query: KeyQuery) -> String { query.label ?? backend.keyNames?.listedName(for: query) ?? "" }

    /// Rereads the credential and invalidates the cached objects, before the program loads its keys.
    func refresh() throws(CKError) { try keyLoader.refresh(self) }

    /// Handles of the visible objects that match. Goes to the network only when the directory does not know.
    ///
    /// - Throws: CKR_DEVICE_ERROR when the KMS cannot be asked and was never asked before.
    package func find(_ template: Template) throws(CKError) -> [CK_OBJECT_HANDLE] {
        var found: [Object] = []
        let findsNewKeyTypes = listsAllKeyTypes || template.findsNewKeyTypes
        let template = template.mappingID { id in
            String(validating: id, as: UTF8.self).map { Array(backend.shortName($0).utf8) } ?? id
        }
        let hidden = pairs.withLock { $0.hidden }
        let isListing = SearchScope(template) == .everything
        if template.token != false {
            try store.requireRoom(for: template)
            let deadline = deadline()
            if try login.canRead(deadline: deadline) {
                // A host that reads its configuration again searches without naming anything, and need not log in again.
                if isListing, login.credential.follow(deadline) { store.invalidate() }
                found = try findInAnyVersion(template).filter { !hidden.contains($0.handle) }
                if template.value(CKA_ID) != nil { found = oneOfEachKey(found) }
                found = sharedNames.chosen(found, for: template)
                if let value = template.value(CKA_VALUE) { found += try data(value, template) }
            } else if !hasAdvised.exchange(true, ordering: .relaxed) {
                explainEmptySearch()
            }
        }
        if template.token != false { found += givenCertificates.matching(template, in: store) }
        if template.token != true { found += sessionObjects.matching(template) }
        let count = found.count
        if !findsNewKeyTypes { found.removeAll { $0.key?.keyType ?? 0 >= CKK_ML_KEM } }
        if found.count < count {
            Log.info(
                "C_FindObjects omits \(count - found.count) ML-DSA objects; set list_all_key_types = true if the program knows them"
            )
        }
        if found.isEmpty, template.number(CKA_CLASS) == CKO_CERTIFICATE, !storesCertificates {
            Log.info("C_FindObjects finds no certificate, and this KMS stores none; set certificates or object_dir")
        }
        // A listing also has the old versions, whose expiry is normal.
        for object in found where !isListing || object.key?.state == .active { warnOfExpiry(object, rereading: false) }
        let isLoggedIn = login.isLoggedIn
        return found.filter { isLoggedIn || !$0.isPrivate }.map(\.handle)
    }

    /// A key with several names has objects for each. Java refuses two private keys with one CKA_ID.
    private func oneOfEachKey(_ objects: [Object]) -> [Object] {
        var seen: [CK_OBJECT_CLASS: Set<KeyID>] = [:]
        return objects.filter { seen[$0.objectClass, default: []].insert(backend.identity(of: $0.keyID)).inserted }
    }

    /// Data objects by their value, which only an export tells: as rare as it is slow.
    private func data(_ value: [UInt8], _ template: Template) throws(CKError) -> [Object] {
        var found: [Object] = []
        for object in store.matching(template.without(CKA_VALUE)) where object.objectClass == CKO_DATA {
            guard case .exported = object.attributes[CKA_VALUE], login.isLoggedIn || !object.isPrivate else { continue }
            if try readableAttributes(object).matches(CKA_VALUE, value) { found.append(object) }
        }
        return found
    }

    /// - Throws: `rv` when there is no such object, or it is private and you are not logged in.
    package func object(_ handle: CK_OBJECT_HANDLE, or rv: CK_RV = CKR_OBJECT_HANDLE_INVALID) throws(CKError) -> Object
    {
        if let object = store.object(handle) {
            if object.objectClass == CKO_PUBLIC_KEY, pairs.withLock({ $0.hidden.contains(handle) }) {
                throw CKError(rv)
            }
            guard login.isLoggedIn || (!object.isPrivate && login.hasConfiguredCredential) else { throw CKError(rv) }
            return object
        }
        if let placeholder = fallback?.placeholder(handle) { return placeholder }
        if let certificate = givenCertificates.object(handle, in: store) { return certificate }
        guard let object = sessionObjects.object(handle) else { throw CKError(rv) }
        guard login.isLoggedIn || !object.isPrivate else { throw CKError(rv) }
        return object
    }

    /// Whether there is an object of this handle that may be used without a login.
    func isVisible(_ handle: CK_OBJECT_HANDLE) -> Bool { (try? object(handle)) != nil }

    /// Something at the KMS is not as the directory says.
    func invalidateObjects() { store.invalidate() }

    /// Whether the KMS answers. A KMS that cannot be asked counts as there.
    package func isReachable(by deadline: Deadline) -> Bool {
        do throws(BackendError) {
            try backend.health(deadline: deadline)
            return true
        } catch {
            switch error.kind {
            case .unavailable, .timedOut, .protocolViolation: return false
            default: return true
            }
        }
    }

    // MARK: C_GetTokenInfo

    func info(sessions: (all: Int, readWrite: Int)) -> CK_TOKEN_INFO {
        var info = CK_TOKEN_INFO()
        fill(&info.label, with: label)
        fill(&info.manufacturerID, with: Product.manufacturer)
        fill(&info.model, with: "remote KMS")
        fill(&info.serialNumber, with: serialNumber)
        info.flags =
            CKF_TOKEN_INITIALIZED | CKF_USER_PIN_INITIALIZED | CKF_LOGIN_REQUIRED | CKF_RNG
            | CKF_DUAL_CRYPTO_OPERATIONS
        if login.hasConfiguredCredential { info.flags |= CKF_PROTECTED_AUTHENTICATION_PATH }
        if login.wasRefused { info.flags |= CKF_USER_PIN_COUNT_LOW }
        info.ulMaxSessionCount = CK_ULONG(Library.mostSessions)
        info.ulSessionCount = CK_ULONG(sessions.all)
        info.ulMaxRwSessionCount = CK_ULONG(Library.mostSessions)
        info.ulRwSessionCount = CK_ULONG(sessions.readWrite)
        info.ulMaxPinLen = CK_ULONG(Login.maximumPINLength)
        info.ulMinPinLen = 1
        info.ulTotalPublicMemory = CK_UNAVAILABLE_INFORMATION
        info.ulFreePublicMemory = CK_UNAVAILABLE_INFORMATION
        info.ulTotalPrivateMemory = CK_UNAVAILABLE_INFORMATION
        info.ulFreePrivateMemory = CK_UNAVAILABLE_INFORMATION
        info.hardwareVersion = CK_VERSION(major: 0, minor: 0)
        info.firmwareVersion = Product.version
        fill(&info.utcTime, with: "")
        return info
    }
}
