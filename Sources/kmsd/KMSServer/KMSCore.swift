internal import FortanixAPI
package import GRDB
internal import KMSModel
package import KMSStore
internal import KMSSupport
package import Logging
package import NIOPosix

/// Everything that the controllers work with: the stores behind one database, the keys, the sessions, the audit log.
package final class KMSCore: Sendable {
    package let pool: DatabasePool
    /// For queries of the audit log.
    package let logs: LogReaders
    /// To see whether the database answers: a connection that nobody else uses.
    package let pulse: DatabaseQueue
    package let engine: CryptoEngine
    package let chain: AuditChain
    package let audit: AuditLog
    package let sessions: Sessions
    package let throttle: LoginThrottle
    /// The limit on wrong TOTP codes of a user, from all addresses together.
    let codeThrottle: LoginThrottle
    package let failedLogins = FailedLogins()
    package let loginWork = LoginWork()
    package let status = ServiceStatus()
    package let metrics: Metrics
    package let connections: Connections
    package let room: DiskRoom
    package let storage: StorageHealth
    package let apps = RecordCache<Shared<AppRecord>>(limit: 10_000)
    package let keys = RecordCache<LoadedKey>(limit: 10_000)
    package let guardedGroups: GuardedGroups
    package let transientKeys: TransientKeys
    package let multiPart: MultiPart
    let rows: RowMACs
    let revocations: Revocations
    private let storeKeys: StoreKeys
    /// The file from which the next start reads the master key, unless the operator supplies it.
    let masterKeyFile: String?
    package let backups: BackupWatch
    let fleet: Fleet
    let isStandby: Locked<Bool> = Locked(false)
    /// nil without the setting `audit.forward`.
    let forwarder: Locked<AuditForwarder?> = Locked(nil)
    /// Tests today's settings and TLS files.
    let startRehearsal: Locked<@Sendable () async throws -> NextStart> = Locked({ .passes })
    /// For password hashes and the disk. They must hold up neither the event loops nor Swift's own threads, of which
    /// there is one per core.
    package let blocking: NIOThreadPool
    let keyUse: WorkQueue
    let keyMaking: WorkQueue

    package init(
        store: DataStore, flushAudit: AuditLog.Flush = .soon, limits: Limits = Limits(), logger: Logger,
        blocking: NIOThreadPool = .singleton, keyUseThreads: NIOThreadPool = WorkQueue.keyUseThreads,
        keyMakingThreads: NIOThreadPool = WorkQueue.keyMakingThreads,
        logSearchLimit: Duration = LogReaders.defaultLimit,
        throttleClock: @escaping @Sendable () -> ContinuousClock.Instant = { ContinuousClock.now }
    ) throws {
        pool = store.pool
        logs = LogReaders(
            try KMSDatabase.readers(pool.path, most: LogReaders.most, rows: store.keys.rows), limit: logSearchLimit)
        pulse = try KMSDatabase.openForReading(pool.path)
        engine = store.keys.engine
        transientKeys = store.keys.transientKeys
        multiPart = MultiPart(engine: engine)
        chain = store.keys.chain
        (rows, revocations) = (store.keys.rows, store.keys.revocations)
        storeKeys = store.keys
        if case .file(let path, _) = store.masterKey.place { masterKeyFile = path } else { masterKeyFile = nil }
        backups = BackupWatch(store, logger: logger)
        let directory = Path.parent(of: pool.path)
        room = DiskRoom(directory: directory, logger: logger)
        storage = StorageHealth(room: room, logger: logger)
        audit = try AuditLog(
            pool: pool, directory: directory, chain: chain, flush: flushAudit, storage: storage,
            flusher: WALFlusher(database: pool.path, blocking: blocking, storage: storage), logger: logger)
        sessions = Sessions(in: engine.context, limits: limits, logger: logger)
        guardedGroups = try pool.read { db in try GuardedGroups(db) }
        fleet = try Fleet(databaseAt: pool.path, rows: rows)
        self.blocking = blocking
        throttle = LoginThrottle(rules: limits.login, now: throttleClock)
        var codeRules = limits.login
        (codeRules.failures, codeRules.longestWait) = (10, 3_600)
        codeThrottle = LoginThrottle(rules: codeRules, now: throttleClock)
        metrics = Metrics()
        connections = Connections(limits: limits, metrics: metrics)
        keyUse = WorkQueue(on: keyUseThreads, limit: limits.waitingOperations, connections, metrics)
        keyMaking = WorkQueue(on: keyMakingThreads, limit: limits.waitingOperations, connections, metrics)
    }

    package var authenticator: Authenticator {
        Authenticator(
            pool: pool, apps: apps, sessions: sessions, services: storeKeys.serviceCredentials, throttle: throttle,
            failures: failedLogins, work: loginWork,
            audit: audit, context: engine.context, blocking: blocking)
    }

    /// A change and its audit record in one transaction, if the caller's rights are still those that were checked.
    func change<Value: Sendable>(
        by principal: Principal, _ context: KMSContext,
        _ body: @escaping @Sendable (Database) throws -> (Value, AuditEvent)
    ) async throws -> Value {
        try refuseOnStandby()
        return try await change { [admission] db in
            try admission.check(principal, context, in: db)
            return try body(db)
        }
    }

    /// The next refresh would discard a client's change, and the primary would never have it.
    func refuseOnStandby() throws(KMSError) {
        guard isStandby.withLock({ $0 }) else { return }
        throw .forbidden(
            "This kmsd is a standby, and accepts no changes; use the primary, or remove the setting standby")
    }

    /// The same whoever asks: for what follows from something that was decided and done before.
    package func change<Value: Sendable>(
        _ body: @escaping @Sendable (Database) throws -> (Value, AuditEvent)
    ) async throws -> Value {
        try await changeAll { db in
            let (value, event) = try body(db)
            return (value, [event])
        }
    }

    /// The same with any number of audit records.
    func changeAll<Value: Sendable>(
        _ body: @escaping @Sendable (Database) throws -> (Value, [AuditEvent])
    ) async throws -> Value {
        try storage.checkRoom()
        defer { fleet.changes.add() }
        let (value, hasRevocations) = try await storage.observing {
            try await pool.writeWithoutTransaction { [audit, revocations] db in
                try audit.transaction(in: db) { db in
                    let (value, events) = try body(db)
                    return ((value, try revocations.record(in: db)), events)
                }
            }
        }
        if hasRevocations { await backups.copyRevocations() }
        return value
    }

    /// Repeats revocations that the data lacks, and returns a line for each change.
    func replay(_ entries: [Revocations.Entry]) async throws -> [String] {
        let changes = try await changeAll { [storeKeys, guardedGroups] db in
            try guardedGroups.update(in: db)
            return try Replay(with: storeKeys, in: db).apply(entries)
        }
        apps.forgetAll()
        keys.forgetAll()
        // A service logs in again, unless its credential has ended.
        if !entries.isEmpty { sessions.endServices { _, _ in true } }
        return changes
    }

    /// Ends all connections to the database. The last one is the one that writes, which then leaves no log behind.
    package func close() throws {
        try pulse.close()
        try fleet.database.close()
        try logs.close()
        try pool.close()
    }

    /// Asks the database for something.
    package func checkPulse() async throws { _ = try await pulse.read { db in try AccountStore.ids(in: db).count } }

    /// Makes what the audit log's index lacks: all of it after the first start of a kmsd that has one. Everything goes on
    /// meanwhile, queries of the log more slowly.
    package func indexLog() async {
        // Where that fails, as on a full disk, later records make up for it.
        while !Task.isCancelled, (try? await pool.write { db in try AuditIndex.extend(by: 16, in: db) }) == false {}
    }
}

extension KMSCore {
    var directory: DataDirectory { DataDirectory(Path.parent(of: pool.path)) }

    /// Opens a data directory, whose modes and lock the caller has seen to.
    ///
    /// - Throws: `StartError` for a missing or wrong master key and a database that does not open.
    package static func open(
        _ directory: DataDirectory, masterKey source: MasterKeySource = .init(), flushAudit: AuditLog.Flush = .soon,
        limits: Limits = Limits(), as role: DataStore.Role = .primary, logger: Logger
    ) async throws -> KMSCore {
        try KMSCore(
            store: try DataStore.open(directory, masterKey: source, as: role) { logger.notice("\($0)") },
            flushAudit: flushAudit,
            limits: limits, logger: logger)
    }
}
