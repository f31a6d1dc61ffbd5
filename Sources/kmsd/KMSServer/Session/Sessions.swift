package import FortanixAPI
package import KMSStore
internal import KMSSupport
package import Logging
package import OpenSSLCrypto

/// The bearer sessions, in memory: a restart of the server ends them all, and clients log in again.
///
/// Only hashes of the tokens are kept, so that a memory dump holds none that could be used.
package final class Sessions: Sendable {
    package enum Owner: Sendable, Hashable {
        case app(String)
        case user(String)

        /// Seconds without use after which the session ends.
        package var idleLimit: Int {
            switch self {
            case .app: 600
            case .user: 86_400
            }
        }
    }

    package struct Session: Sendable {
        package var owner: Owner
        /// A user's chosen account.
        package var account: String?
        /// The credential that opened an app's session.
        package let credential: CredentialTag?
        /// The limits of a credential that is derived from that one.
        package let service: ServiceScope?
        /// Seconds without use after which it ends.
        package let idleLimit: Int
        /// Its token is in two halves, and nobody gets a whole one for it.
        package let isOfConsole: Bool
        fileprivate var lastUse: ContinuousClock.Instant
        /// When it ends even if it is used.
        fileprivate let end: ContinuousClock.Instant?
        /// The accounts that disabled or removed the user after the login.
        fileprivate var lostAccounts: Set<String>?
    }

    /// The sessions of one app or user. A further one ends the one that was idle longest.
    package let maxPerOwner: Int
    /// The live sessions that were ended for a new one.
    package let evicted: Counter = Counter()

    /// SHA-256 of a token.
    private typealias ID = SIMD4<UInt64>

    private struct State: Sendable {
        var sessions: [ID: Session] = [:]
        var counts: [Owner: Int] = [:]
        var sweepAt = 1024
        var lastWarning: ContinuousClock.Instant?

        mutating func remove(_ id: ID) {
            guard let session = sessions.removeValue(forKey: id) else { return }
            let left = (counts[session.owner] ?? 0) - 1
            counts[session.owner] = left > 0 ? left : nil
        }

        mutating func filter(_ isKept: (Session) -> Bool) {
            sessions = sessions.filter { isKept($0.value) }
            counts = sessions.values.reduce(into: [:]) { $0[$1.owner, default: 0] += 1 }
        }

        mutating func removeIdlest(of owner: Owner) -> Session? {
            let own = sessions.lazy.filter { $0.value.owner == owner }
            guard let idlest = own.min(by: { $0.value.lastUse < $1.value.lastUse }) else { return nil }
            remove(idlest.key)
            return idlest.value
        }
    }

    private let state = Locked(State())
    private let context: LibraryContext
    private let logger: Logger?
    private let now: @Sendable () -> ContinuousClock.Instant

    /// - Parameter now: for tests that cannot wait for a day.
    package init(
        in context: LibraryContext, limits: Limits = Limits(), logger: Logger? = nil,
        now: @escaping @Sendable () -> ContinuousClock.Instant = { ContinuousClock.now }
    ) {
        maxPerOwner = limits.sessionsPerOwner
        self.logger = logger
        self.context = context
        self.now = now
    }

    /// Those that are alive.
    package var count: Int { state.withLock { $0.sessions.values.count(where: isAlive) } }

    /// A new session's token: 64 random bytes in base64url, 86 characters.
    ///
    /// - Parameters:
    ///   - lifetime: in seconds; nil: as long as it is used.
    ///   - consoleIdle: of a session of the console, seconds without use after which it ends.
    package func create(
        _ owner: Owner, account: String? = nil, credential: CredentialTag? = nil, service: ServiceScope? = nil,
        lifetime: Int? = nil, consoleIdle: Int? = nil
    ) throws -> String {
        let token = try newToken()
        let now = self.now()
        let session = Session(
            owner: owner, account: account, credential: credential, service: service,
            idleLimit: consoleIdle ?? owner.idleLimit,
            isOfConsole: consoleIdle != nil, lastUse: now, end: lifetime.map { now + .seconds($0) })
        let id = try id(token)
        let idlest: Session? = state.withLock { state in
            if state.sessions.count >= state.sweepAt {
                state.filter { isAlive($0) }
                state.sweepAt = max(1024, state.sessions.count * 2)
            }
            let idlest: Session? = state.counts[owner, default: 0] >= maxPerOwner ? state.removeIdlest(of: owner) : nil
            state.sessions[id] = session
            state.counts[owner, default: 0] += 1
            return idlest
        }
        if let idlest, isAlive(idlest) { noteEviction(of: owner, at: now) }
        return token
    }

    /// Counts each eviction, and logs one a minute.
    private func noteEviction(of owner: Owner, at now: ContinuousClock.Instant) {
        evicted.add()
        let isDue: Bool = state.withLock { state in
            if let last = state.lastWarning, now - last < .seconds(60) { return false }
            state.lastWarning = now
            return true
        }
        guard isDue else { return }
        let id: String =
            switch owner {
            case .app(let id), .user(let id): id
            }
        logger?.warning(
            "ended a session to admit a new one; raise limits.connections, or give each server its own app",
            metadata: ["id": "\(id)", "sessions": "\(maxPerOwner)"])
    }

    /// The session of a token, its idle time started again; nil when there is none or it idled too long.
    package func use(_ token: String) -> Session? {
        guard let id = try? id(token) else { return nil }
        return state.withLock { state in
            let now = now()
            guard let place = state.sessions.index(forKey: id), isAlive(state.sessions.values[place], at: now) else {
                state.remove(id)
                return nil
            }
            state.sessions.values[place].lastUse = now
            return state.sessions.values[place]
        }
    }

    /// The time since a session of this credential was last used; nil if it has none.
    func idleTime(of credential: CredentialTag) -> Duration? {
        let lastUse = state.withLock {
            $0.sessions.values.lazy.filter { $0.credential == credential }.map(\.lastUse).max()
        }
        return lastUse.map { now() - $0 }
    }

    /// Gives a session a new token. This is one step, so that a session that is revoked concurrently does not survive.
    ///
    /// - Returns: nil if the session has ended.
    package func renew(_ token: String) throws -> String? {
        let fresh = try newToken()
        let (old, new) = (try id(token), try id(fresh))
        return state.withLock { state in
            guard let session = state.sessions.removeValue(forKey: old) else { return nil }
            state.sessions[new] = session
            return fresh
        }
    }

    /// - Returns: false if the session has ended, or has lost its access to the account.
    package func select(account: String, for token: String) -> Bool {
        guard let id = try? id(token) else { return false }
        return state.withLock { state in
            guard let session = state.sessions[id], session.lostAccounts?.contains(account) != true else {
                return false
            }
            state.sessions[id]?.account = account
            return true
        }
    }

    package func end(_ token: String) {
        guard let id = try? id(token) else { return }
        state.withLock { $0.remove(id) }
    }

    /// After a change of the owner's secret.
    package func endAll(of owner: Owner) {
        state.withLock { $0.filter { $0.owner != owner } }
    }

    /// Ends the sessions of these derived credentials.
    func endServices(where hasEnded: (Owner, ServiceScope) -> Bool) {
        state.withLock { $0.filter { session in session.service.map { hasEnded(session.owner, $0) } != true } }
    }

    /// Ends the sessions that have selected the account. The owner's other sessions can never select it again.
    package func endAll(of owner: Owner, in account: String) {
        state.withLock { state in
            state.filter { $0.owner != owner || $0.account != account }
            for (id, session) in state.sessions where session.owner == owner {
                state.sessions[id]?.lostAccounts = (session.lostAccounts ?? []).union([account])
            }
        }
    }

    /// - Parameter token: of the session that made the change and goes on.
    package func endAll(of owner: Owner, but token: String) {
        let kept = try? id(token)
        state.withLock { state in
            let session = kept.flatMap { state.sessions[$0] }
            state.filter { $0.owner != owner }
            guard let kept, let session, session.owner == owner else { return }
            state.sessions[kept] = session
            state.counts[owner] = 1
        }
    }

    private func newToken() throws -> String { Base64URL.text(try Random.bytes(64, in: context)) }

    private func isAlive(_ session: Session) -> Bool { isAlive(session, at: now()) }

    private func isAlive(_ session: Session, at now: ContinuousClock.Instant) -> Bool {
        now - session.lastUse < .seconds(session.idleLimit) && session.end.map { now < $0 } ?? true
    }

    private func id(_ token: String) throws -> ID {
        var token = token
        return try token.withUTF8 { try Digest.sha256(UnsafeRawBufferPointer($0), in: context) }
    }
}
