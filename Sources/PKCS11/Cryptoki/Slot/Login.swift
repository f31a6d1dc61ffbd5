package import CPKCS11
internal import Glibc
package import KMSBackend
package import KMSClient
internal import KMSModel
package import KMSSupport
package import OpenSSLCrypto
internal import Synchronization

/// Who is logged in to a token: application-wide, as section 5.6.8 says.
///
/// A PIN that the KMS accepted once is remembered as a salted hash. A host that forks, or that initialises again, logs in
/// with it again in every process; that needs no network, no file and no environment variable then, which NGINX's
/// workers do not have. C_Logout forgets it.
///
/// A PIN or `api_key` may name the file or variable that holds the API key. Each login looks whether there is another one
/// by now.
package final class Login: Sendable {
    private let backend: any Backend
    let credential: RenewedCredential
    private let latestConfigured: Locked<Secret?>
    private var configured: Secret? { latestConfigured.withLock { $0 } }
    /// Gets the outage of each login, and of each search with its query.
    let onOutage: Locked<(@Sendable (BackendError, KeyQuery?) -> Void)?> = Locked(nil)
    /// Where the slot's own credential came from; nil: it is in the configuration itself.
    private let configuredReference: Secret?
    /// Why the slot has no credential.
    private let missing: String?
    private let owners: CredentialOwners
    private let context: LibraryContext
    private let state = Locked(State())
    /// Asked by each call with a key. Changed together with `state` only.
    private let loggedIn = Atomic(false)
    private let generation: UInt64 = Gate.generation
    private let alwaysPauses: Atomic<Bool> = Atomic(false)

    private struct State {
        var accepted: Accepted?
        /// The backend holds the slot's own credential.
        var isConfiguredAccepted: Bool { accepted.map { $0.pinHash == nil } ?? false }
        /// Credentials that the KMS refused since it last accepted one.
        var refusals = 0
        /// The last of them.
        var refused: (credential: Secret, backoff: LoginBackoff)?
        /// How many logouts have ended. One that ends during a login may have taken that login's credential.
        var logouts: UInt64 = 0
        /// When a login or search last failed because of an outage, on the clock of `Deadline.now`.
        var lastOutage: UInt64?
    }

    /// What the KMS has accepted.
    private struct Accepted: Sendable {
        let salt: [UInt8]
        /// Of the PIN as the host gave it; nil: it is the slot's own credential.
        let pinHash: Secret?
    }

    /// API keys have 108 or 164 characters, JWTs some thousand.
    static var maximumPINLength: Int { 8_192 }

    /// - Parameters:
    ///   - configured: the slot's own credential, as it was when the configuration was read.
    ///   - reference: `file:…` or `env:…`, where that came from.
    package init(
        backend: any Backend, configured: Secret?, reference: String? = nil, missing: String? = nil,
        endpoints: [String] = [], owners: CredentialOwners = CredentialOwners(), context: LibraryContext
    ) {
        self.owners = owners
        self.missing = missing
        self.backend = backend
        credential = RenewedCredential(backend, at: endpoints)
        latestConfigured = Locked(configured)
        configuredReference = reference.map { Secret($0) }
        self.context = context
    }

    package var isLoggedIn: Bool { loggedIn.load(ordering: .acquiring) }
    var hasConfiguredCredential: Bool { configured != nil }
    /// The KMS has refused a PIN since it last accepted one.
    var wasRefused: Bool { state.withLock { $0.refusals > 0 } }

    var lastOutage: UInt64? { state.withLock { $0.lastOutage } }

    func forgetOutage() { state.withLock { $0.lastOutage = nil } }

    /// Records a failed login or search, for `lastOutage`.
    func noteFailure(_ error: BackendError, query: KeyQuery? = nil) {
        if error.isOutage { state.withLock { $0.lastOutage = Deadline.now } }
        if error.lacksVerdict { onOutage.withLock { $0 }?(error, query) }
    }

    /// For a fallback, whose logins no program asks for.
    func pauseAfterRefusals() { alwaysPauses.store(true, ordering: .relaxed) }

    /// Lets the next login reach the KMS. An operator who reloads a server may have repaired the credential.
    func forgetRefusals() {
        state.withLock { $0.refused = nil }
        backend.forgetRefusedLogins()
    }

    /// Whether clients can cause this login, as in a server's worker. A refused credential then waits before its next try.
    private var isDrivenByTraffic: Bool {
        Gate.isTask || Gate.generation != generation || alwaysPauses.load(ordering: .relaxed)
    }

    /// Tests whether a login would get a response. It leaves the credential of a PIN in place.
    func probe(_ deadline: Deadline) throws(BackendError) {
        guard let configured, state.withLock({ $0.accepted == nil }) else {
            return try backend.health(deadline: deadline)
        }
        try backend.authenticate(
            configuredReference.flatMap { try? credential.resolve($0) } ?? configured, deadline: deadline)
    }

    /// Reads the slot's own credential again. Only a changed one costs a login, and a refused one is not kept.
    func rereadConfigured(_ deadline: Deadline) throws(BackendError) {
        backend.reloadCredentialFiles()
        guard let reference = configuredReference, let current = try? credential.resolve(reference),
            configured?.equals(current) != true
        else { return }
        do {
            try credential.authenticate(current, from: reference, deadline: deadline)
        } catch {
            guard error.allowsFallback else { throw error }
        }
        latestConfigured.withLock { $0 = current }
    }

    /// C_Finalize, C_Initialize in a child, the last session closed: out, with what was accepted remembered.
    ///
    /// The backend keeps the credential as well. So the host may log in again, and a child that is forked later may, as
    /// after a reset without `endSession`; only their first request to the KMS begins a session there.
    package func reset() { state.withLock { _ in loggedIn.store(false, ordering: .releasing) } }

    /// - Returns: whether the KMS was asked.
    /// - Throws: CKR_USER_ALREADY_LOGGED_IN, CKR_USER_TYPE_INVALID, CKR_PIN_INCORRECT, CKR_PIN_LOCKED,
    ///   CKR_PIN_LEN_RANGE, CKR_ARGUMENTS_BAD, CKR_DEVICE_ERROR.
    package func login(_ userType: CK_USER_TYPE, pin: Input, deadline: Deadline) throws(CKError) -> Bool {
        let bytes = try pin.bytes()
        // There is no security officer on this side of a KMS.
        guard userType == CKU_USER else { throw CKError(CKR_USER_TYPE_INVALID) }
        if configured == nil, missing == nil, !bytes.isEmpty, Self.selectsConfigured(bytes) {
            Log.error(
                "C_Login: the PIN selects the slot's own credential, but it has none; set api_key, or run `kmsctl doctor`"
            )
        }
        while !isLoggedIn {
            let before = logouts
            let isFresh =
                if Self.selectsConfigured(bytes) {
                    try loginAsConfigured(hasPIN: bytes.baseAddress != nil, deadline: deadline)
                } else {
                    try login(pin: bytes, deadline: deadline)
                }
            let isFirst = state.withLock { state in
                state.logouts == before && !loggedIn.exchange(true, ordering: .acquiringAndReleasing)
            }
            if isFirst { return isFresh }
        }
        throw CKError(CKR_USER_ALREADY_LOGGED_IN)
    }

    /// Whether this PIN may be meant for this slot, by its form. It sends no request.
    func couldAccept(_ pin: Secret) -> Bool {
        guard !pin.withBytes(Self.selectsConfigured) else { return true }
        guard let named = try? credential.resolve(pin) else { return CredentialSource.isReference(pin) }
        return (try? backend.checkForm(of: named)) != nil
    }

    /// The PIN once more, of the user who is logged in. Needs no network.
    ///
    /// - Throws: CKR_PIN_INCORRECT, CKR_ARGUMENTS_BAD.
    func verify(_ pin: Input) throws(CKError) {
        let bytes = try pin.bytes()
        guard let accepted = state.withLock({ $0.accepted }) else { throw CKError(CKR_PIN_INCORRECT) }
        if Self.selectsConfigured(bytes) {
            guard accepted.pinHash == nil else { throw CKError(CKR_PIN_INCORRECT) }
            return
        }
        guard bytes.count <= Login.maximumPINLength else { throw CKError(CKR_PIN_INCORRECT) }
        let pin = Secret(bytes)
        let isSame =
            if let pinHash = accepted.pinHash { try hash(pin, accepted.salt).equals(pinHash) } else {
                credential.equals(pin)
            }
        guard isSame else { throw CKError(CKR_PIN_INCORRECT) }
    }

    /// - Throws: CKR_USER_NOT_LOGGED_IN.
    package func logout(deadline: Deadline) throws(CKError) {
        // First: once the user counts as logged out, another thread can log in, and its credential must stay.
        if isLoggedIn {
            credential.forget()
            if canAskKMS { backend.signOut(deadline: deadline) }
        }
        let wasLoggedIn = state.withLock { state in
            state = State(logouts: state.logouts &+ 1)
            return loggedIn.exchange(false, ordering: .acquiringAndReleasing)
        }
        guard wasLoggedIn else { throw CKError(CKR_USER_NOT_LOGGED_IN) }
    }

    /// Lets the KMS know that its session is over.
    func endSession(deadline: Deadline) { if canAskKMS { backend.endSession(deadline: deadline) } }

    /// False when the process is too near to its end: engines and providers end sessions while OpenSSL is taken down.
    private var canAskKMS: Bool {
        if LibraryContext.canBeUsed { return true }
        Log.info("a KMS session is left to expire, because this process has already shut down OpenSSL")
        return false
    }

    /// Whether objects may be listed: somebody is logged in, or the slot's own credential is good.
    package func canRead(deadline: Deadline) throws(CKError) -> Bool {
        if isLoggedIn { return true }
        guard configured != nil else {
            // Not a warning: programs that have a PIN also search before they log in.
            if let missing { Log.info("nothing is listed before a login with a PIN: \(missing)") }
            return false
        }
        if !state.withLock({ $0.isConfiguredAccepted }) {
            _ = try loginAsConfigured(hasPIN: false, deadline: deadline)
        }
        return true
    }

    /// Runs `body`, and once more when the KMS no longer took the credential and there is another one.
    ///
    /// Here, because the compiler makes generic code of another module slow.
    func renewing<Result>(
        _ deadline: Deadline, _ body: () throws(BackendError) -> Result
    ) throws(BackendError) -> Result {
        do throws(BackendError) {
            return try body()
        } catch {
            guard try credential.isReplaced(after: error, deadline) else { throw error }
            return try body()
        }
    }

    // MARK: -

    private static func selectsConfigured(_ pin: UnsafeRawBufferPointer) -> Bool {
        pin.isEmpty || pin.elementsEqual(CredentialSource.configuredPIN.utf8)
    }

    private var logouts: UInt64 { state.withLock { $0.logouts } }

    private func loginAsConfigured(hasPIN: Bool, deadline: Deadline) throws(CKError) -> Bool {
        guard let configured else {
            if let missing { Log.error("there is neither a PIN nor a credential: \(missing)") }
            throw CKError(hasPIN ? CKR_PIN_INCORRECT : CKR_ARGUMENTS_BAD)
        }
        guard !state.withLock({ $0.isConfiguredAccepted }) else { return credential.follow(deadline) }
        let current = configuredReference.flatMap { try? credential.resolve($0) } ?? configured
        return try accept(current, from: configuredReference, pin: nil, deadline: deadline)
    }

    private func login(pin bytes: UnsafeRawBufferPointer, deadline: Deadline) throws(CKError) -> Bool {
        guard bytes.count <= Login.maximumPINLength else { throw CKError(CKR_PIN_LEN_RANGE) }
        let pin = Secret(bytes)
        if let accepted = state.withLock({ $0.accepted }), let pinHash = accepted.pinHash,
            try hash(pin, accepted.salt).equals(pinHash)
        {
            return credential.follow(deadline)
        }
        let named: Secret
        do throws(CredentialError) {
            named = try credential.resolve(pin)
            try owners.check(named, for: credential)
        } catch {
            Log.error("C_Login: \(error.description)")
            throw CKError(CKR_PIN_INCORRECT)
        }
        return try accept(named, from: CredentialSource.isReference(pin) ? pin : nil, pin: pin, deadline: deadline)
    }

    /// Logs in at the KMS, and remembers that, unless a logout has ended meanwhile.
    ///
    /// - Parameter pin: as the host gave it; nil: `new` is the slot's own credential.
    /// - Returns: whether the KMS was asked. It is not if the PIN and the slot's own credential are the same.
    private func accept(_ new: Secret, from reference: Secret?, pin: Secret?, deadline: Deadline) throws(CKError)
        -> Bool
    {
        let before = logouts
        let isKnown = state.withLock { $0.accepted != nil } && credential.rebind(new, to: reference)
        if !isKnown { try authenticate(new, from: reference, isPIN: pin != nil, deadline: deadline) }
        let salt = try randomSalt()
        let pinHash: Secret? = if let pin { try hash(pin, salt) } else { nil }
        state.withLock { if $0.logouts == before { $0.accepted = Accepted(salt: salt, pinHash: pinHash) } }
        return !isKnown
    }

    private func authenticate(_ new: Secret, from reference: Secret?, isPIN: Bool, deadline: Deadline) throws(CKError) {
        let earlier: LoginBackoff? = state.withLock {
            $0.refused?.credential.equals(new) == true ? $0.refused?.backoff : nil
        }
        if isDrivenByTraffic, let earlier, Deadline.now < earlier.until { throw CKError(CKR_PIN_INCORRECT) }
        do throws(BackendError) {
            try credential.authenticate(new, from: reference, deadline: deadline)
            state.withLock { state in
                state.refusals = 0
                state.refused = nil
                state.lastOutage = nil
            }
        } catch {
            noteFailure(error)
            switch error.kind {
            case .unauthenticated, .forbidden, .invalid:
                let hint =
                    isPIN && configured != nil
                    ? " (the PIN \"\(CredentialSource.configuredPIN)\" selects the slot's own credential)" : ""
                Log.error("C_Login: \(CredentialSource.pathMistake(in: new) ?? error.message)\(hint)")
                if isPIN, reference == nil, let cause = PINMistakes.truncation(of: new) {
                    Log.error("C_Login: \(cause)")
                }
                var backoff: LoginBackoff = earlier ?? LoginBackoff()
                backoff.recordRefusal()
                state.withLock { [backoff] in
                    $0.refusals += 1
                    $0.refused = (new, backoff)
                }
                throw CKError(CKR_PIN_INCORRECT)
            // Whether it is for wrong PINs that the KMS wants us to wait, only those who gave some can tell.
            case .throttled where state.withLock({ $0.refusals > 0 }):
                Log.error(
                    "C_Login: the KMS throttles this app's logins after wrong PINs, and the delay exceeds this"
                        + " call's timeout: \(error.message)")
                throw CKError(CKR_PIN_LOCKED)
            default:
                Log.error("C_Login: \(error.message)")
                throw CKError(error)
            }
        }
    }

    private func hash(_ pin: Secret, _ salt: [UInt8]) throws(CKError) -> Secret {
        do throws(CryptoError) {
            let digest = try Digest(.sha256, in: context)
            try salt.withBytes { bytes throws(CryptoError) in try digest.update(bytes) }
            try pin.withBytes { bytes throws(CryptoError) in try digest.update(bytes) }
            return Secret(try digest.finish())
        } catch {
            throw CKError(CKR_FUNCTION_FAILED)
        }
    }

    /// From the kernel, because OpenSSL's generator takes a millisecond to start.
    private func randomSalt() throws(CKError) -> [UInt8] {
        var salt = [UInt8](repeating: 0, count: 16)
        if getentropy(&salt, salt.count) == 0 { return salt }
        // A sandbox can deny that system call, and OpenSSL has other sources.
        do throws(CryptoError) {
            return try Random.bytes(salt.count, in: context)
        } catch {
            throw CKError(CKR_FUNCTION_FAILED)
        }
    }
}
