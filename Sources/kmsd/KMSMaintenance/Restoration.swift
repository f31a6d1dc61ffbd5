internal import FoundationEssentials
internal import GRDB
internal import Glibc
internal import KMSModel
package import KMSStore
internal import KMSSupport

/// `kmsd restore`: a data directory from a backup and the master key.
///
/// No other command opens the directory before it is verified.
package struct Restoration: Sendable {
    package var file: String
    package var directory: DataDirectory
    package var masterKey: MasterKeySource
    package var keepsRetentionFile: Bool = true
    /// A KMS in the directory is moved aside.
    package var replaces: Bool = false
    package var replaysRevocations: Bool = true
    package var acceptsUnauthenticated: Bool = false
    package var acceptsMissingRevocations: Bool = false
    /// Stops the server of the replaced data, once the backup has been verified.
    package var stopServer: @Sendable () throws -> Void = {}
    /// Makes this a test for that KMS, which gets no key file and no revocation.
    var tested: DataDirectory?
    /// Returns what is wrong with a directory's `retention.conf`.
    package var retentionProblem: @Sendable (DataDirectory) -> String? = { _ in nil }

    /// A folder stands for its newest backup, and nil for the folder of the automatic ones.
    package static func file(named path: String?, of directory: DataDirectory) throws -> String {
        try OldBackups.file(named: path, of: directory)
    }

    package init(of file: String, to directory: DataDirectory, masterKey: MasterKeySource) {
        self.file = file
        self.directory = directory
        self.masterKey = masterKey
    }

    package struct Result: Sendable {
        /// When the backup was made, RFC 3339.
        package var time: String
        package var verification: Verification.Result
        /// nil when the key is in a variable.
        package var masterKeyFile: String?
        /// The folder into which the archives of the audit log belong, if the log has any: they are not in a backup.
        package var archives: String?
        /// Directories that an interrupted restore left and that were not removed. They may hold a master key.
        package var leftovers: [String] = []
        /// The scheduled deletions, with their new dates.
        package var deletions: [DeletionSchedule.Entry] = []
        /// False for the backup of a release without a MAC.
        package var isAuthenticated: Bool
        /// The key that has opened the backup.
        let masterKey: MasterKey
        /// Whether the data got a later master key than the backup's.
        package var isResealed: Bool = false
        /// What the later revocations have changed, or would have.
        package var revocations: [String] = []
        /// Whether the machine has any record of this KMS's revocations.
        package var knowsRevocations: Bool = false
        /// Why a revocation may be missing.
        package var gaps: [String] = []
        /// Where the replaced data is now.
        package var keptData: String?
        /// The objects that only the replaced data has, and those that were deleted there.
        package var missingObjects: [String] = []
        package var returnedObjects: [String] = []
    }

    /// - Parameters:
    ///   - progress: called now and then with what has been done until then.
    ///   - tell: gets what the verification finds; then nothing is restored.
    package func run(
        progress: @escaping (String) -> Void = { _ in }, tell: @escaping (String) -> Void
    ) throws -> Result {
        let target = try RestoreTarget(directory, replaces: replaces)
        let manifest = try manifest()
        if tested != nil, masterKey.file == nil, masterKey.variable == nil {
            throw StartError(
                "specify your copy of the master key with --master-key-file FILE or in KMSD_MASTER_KEY", .noInput)
        }
        _ = try RestoreKeys.file(of: masterKey, for: directory)
        let leftovers = target.removeLeftovers()
        let kept = target.isOccupied ? target.keptPath : nil
        var lock: FileLock?
        defer { lock?.release() }
        do {
            var result = try target.fill { temporary in
                try fill(temporary, manifest, progress, tell) {
                    guard target.isOccupied else { return }
                    try stopServer()
                    lock = try directory.lock()
                }
            }
            (result.leftovers, result.keptData) = (leftovers, kept)
            if let kept, takeArchives(of: DataDirectory(kept)) { result.archives = nil }
            return result
        } catch let error as DatabaseError {
            throw StartError(cannotWrite: "the database", error, at: directory.path)
        }
    }

    // MARK: The backup

    private func manifest() throws -> Backup.Manifest {
        try checkHeader()
        let source = try KMSDatabase.openForReading(file, remedy: "use another backup")
        do {
            let value = try source.read { db in try SettingStore.value(.backup, in: db) }
            guard let value else {
                throw StartError(
                    "\(file) is a kmsd database, not a backup, so it may lack its latest changes; "
                        + "create a backup with: kmsd backup --data DIR FILE", .data)
            }
            let manifest = try JSONDecoder().decode(Backup.Manifest.self, from: Data(value))
            guard manifest.version == Backup.Manifest(kmsd: "", time: "").version else {
                throw StartError("a newer kmsd created the backup \(file); restore it with that version")
            }
            return manifest
        } catch is DecodingError {
            throw StartError("the backup \(file) is damaged: its creation time is missing", .data)
        } catch let error as DatabaseError {
            throw StartError("the backup \(file) is damaged: \(error.reason); use another one", error.cause)
        }
    }

    /// Looks at the first bytes, so that SQLite does not have to with what is none of its files.
    private func checkHeader() throws(StartError) {
        // What is no file, such as a pipe that nobody writes to, must not hold us up.
        let descriptor = open(file, O_RDONLY | O_CLOEXEC | O_NONBLOCK)
        guard descriptor >= 0 else { throw StartError(cannot: "read the backup \(file)", errno) }
        defer { close(descriptor) }
        var status = stat()
        guard fstat(descriptor, &status) == 0, status.st_mode & S_IFMT == S_IFREG else {
            throw StartError("\(file) is not a regular file; specify a file created by kmsd backup", .data)
        }
        var header = [UInt8](repeating: 0, count: 100)
        let count = read(descriptor, &header, header.count)
        guard count >= 0 else { throw StartError(cannot: "read the backup \(file)", errno) }
        // SQLite's file format: magic at 0, application id at 68.
        let id = withUnsafeBytes(of: KMSDatabase.applicationID.bigEndian) { Array($0) }
        guard count == header.count, header.starts(with: Array("SQLite format 3\0".utf8)) else {
            throw StartError("\(file) is not a backup of kmsd; specify a file created by kmsd backup", .data)
        }
        guard Array(header[68..<72]) == id else {
            throw StartError(
                "\(file) is an SQLite database of another program; specify a file created by kmsd backup", .data)
        }
    }

    // MARK: The directory

    /// Archives never change, so both directories can have them as hard links.
    private func takeArchives(of old: DataDirectory) -> Bool {
        let (from, to) = (ArchiveFolder(of: old), ArchiveFolder(of: directory))
        if let target = Path.link(at: from.path) { return symlink(target, to.path) == 0 }
        guard let archives = try? from.archives(), !archives.isEmpty, (try? to.make()) != nil else { return false }
        return archives.allSatisfy { link($0.path, to.path + $0.path.dropFirst(from.path.count)) == 0 }
    }

    /// - Parameter freeze: ends all changes to the replaced data.
    private func fill(
        _ temporary: DataDirectory, _ manifest: Backup.Manifest, _ progress: @escaping (String) -> Void,
        _ tell: @escaping (String) -> Void, freeze: () throws -> Void
    ) throws -> Result {
        try copyDatabase(to: temporary, progress)
        let code = try BackupMAC.remove(from: temporary.databaseFile)
        let masterKeys = try KMSDatabase.openForReading(temporary.databaseFile).read { db in
            try RestoreKeys(of: file, db, from: masterKey, for: tested ?? directory, isTest: tested != nil)
        }
        try authenticate(temporary, code: code, masterKeys.ofBackup)
        try DatabaseQueue(path: temporary.databaseFile).writeWithoutTransaction(KMSDatabase.makeShrinkable)
        // The key itself, so that nobody is asked for its passphrase again.
        let store = try DataStore.open(
            temporary, masterKey: MasterKeySource(variable: masterKeys.ofBackup.text), as: .backup, tell: progress)
        let verification = try store.pool.read { db in
            try Verification.run(db, store.keys.engine, progress: progress, tell: tell)
        }
        guard verification.findings == 0 else {
            throw StartError("\(verification.summary) in the backup \(file); nothing was restored", .data)
        }
        let authority = try store.pool.write { db in
            try SettingStore.remove(.backup, in: db)
            try temporary.makeJournal(try SettingStore.value(.journal, in: db) ?? [])
            try SettingStore.remove(.journal, in: db)
            try RetentionFile(in: temporary).restore(from: db, isWanted: keepsRetentionFile)
            try FleetStore.markReportsAsRestored(in: db)
            try BackupLineage.recordRestore(ofBackupAt: Timestamp(iso8601: manifest.time), in: db)
            let postponed = try restartWaitingPeriods(in: db)
            try store.keys.chain.append(
                [AuditEvent(system: "Restored from a backup of \(manifest.time)")] + postponed, in: db)
            return try TLSIdentityStore.find(.authority, in: db)
        }
        if let problem = retentionProblem(temporary) {
            throw StartError(
                "kmsd would not start with the limits in the backup \(file), so nothing was restored (\(problem)). "
                    + "Add --ignore-retention, and set the limits in kmsd.conf", .data)
        }
        if let authority {
            let identity = try ServerIdentity(opening: authority, .authority, by: store.keys.engine)
            try temporary.write(Secret(try identity.certificate.pem()), to: temporary.authorityFile, mode: 0o644)
        }
        var result = Result(
            time: manifest.time, verification: verification, isAuthenticated: code != nil,
            masterKey: masterKeys.ofBackup)
        if tested == nil {
            try requireRevocations(store)
            result.masterKeyFile = try masterKeys.install(for: directory)
            try freeze()
            try catchUp(store, masterKeys, from: Timestamp(iso8601: manifest.time) ?? .never, &result)
            try compareObjects(in: store, &result)
            try BackupKey(masterKeys.latest.key).save(in: temporary)
        }
        result.deletions = try store.pool.read { db in try DeletionSchedule.all(in: db) }
        let link = try store.pool.read { db in try AuditStore.link(in: db) } ?? AuditLink()
        if link.archived.sequence > link.deleted.sequence { result.archives = ArchiveFolder(of: directory).path }
        try store.pool.writeWithoutTransaction { db in _ = try db.checkpoint(.truncate) }
        try store.pool.close()
        try FileCheck.sync(temporary.databaseFile)
        BackupStatus.create(in: temporary)
        if let start = Timestamp(iso8601: manifest.time) {
            BackupStatus.record((start, Path.resolved(file) ?? file), in: temporary)
        }
        if let file = result.masterKeyFile { try KeyFolder.link(temporary, to: file) }
        return result
    }

    /// The replaced data has all revocations, so with it a damaged file is harmless.
    private func requireRevocations(_ store: DataStore) throws {
        guard replaysRevocations, !acceptsMissingRevocations else { return }
        let later = LaterRevocations(of: directory, backup: file, store.keys.revocations)
        guard let gap = later.gaps.first, !later.hasReadData else { return }
        throw StartError(
            "a revocation may be missing (\(gap)), so nothing was restored. Use another copy of that file, or add "
                + "--accept-missing-revocations, and then revoke again what you revoked after the backup", .data)
    }

    /// Repeats the later rotations of the master key, and the later revocations.
    private func catchUp(_ store: DataStore, _ masterKeys: RestoreKeys, from time: Timestamp, _ result: inout Result)
        throws
    {
        let later = LaterRevocations(of: directory, backup: file, store.keys.revocations)
        (result.knowsRevocations, result.gaps, result.isResealed) = (
            !later.entries.isEmpty, later.gaps, masterKeys.isRotated
        )
        result.revocations = try store.pool.write { db in
            var keys = store.keys
            if masterKeys.isRotated { keys = try MasterKeyRotation.reseal(keys, under: masterKeys.latest.key, in: db) }
            return try Replay(with: keys, earlierKeys: masterKeys.earlier, in: db)
                .run(later.entries, at: time, applies: replaysRevocations)
        }
    }

    private func compareObjects(in store: DataStore, _ result: inout Result) throws {
        func names(in db: Database) throws -> [String: String] {
            let rows = try Row.fetchAll(db, sql: "SELECT kid, name FROM sobject WHERE \(DeletionSchedule.isNotDeleted)")
            return rows.reduce(into: [:]) { names, row in names[row["kid"] as String? ?? ""] = row["name"] as String? }
        }
        // The data is often replaced because it is damaged.
        guard Path.isTaken(directory.databaseFile),
            let database = try? KMSDatabase.openWithoutTrace(directory.databaseFile)
        else { return }
        defer { try? database.close() }
        guard let before = try? database.read(names) else { return }
        let after = try store.pool.read(names)
        result.missingObjects = before.filter { after[$0.key] == nil }.values.sorted()
        result.returnedObjects = after.filter { before[$0.key] == nil }.values.sorted()
    }

    /// The backup may have been restored to recover one of these objects, and it lacks later cancellations.
    private func restartWaitingPeriods(in db: Database) throws -> [AuditEvent] {
        let now = Timestamp.now.seconds
        return try DeletionSchedule.all(in: db).compactMap { entry in
            try DeletionSchedule.postpone(entry, to: Timestamp(seconds: now + entry.fullPeriod), in: db)?
                .postponementEvent(because: "a backup was restored")
        }
    }

    private func authenticate(_ copy: DataDirectory, code: [UInt8]?, _ masterKey: MasterKey) throws {
        if let code {
            if try Secret(BackupMAC.code(of: copy.databaseFile, BackupKey(masterKey))).equals(Secret(code)) { return }
        } else {
            let check = try KMSDatabase.openForReading(copy.databaseFile).read { db in
                try StoreKeys.check(CryptoEngine(masterKey: masterKey, in: ProcessContext.get()), in: db)
            }
            if check == .withoutBackupKey {
                guard !acceptsUnauthenticated, tested == nil else { return }
                throw StartError(
                    "an early release wrote \(file), so edited permissions cannot be detected, and nothing was restored; "
                        + "if nobody could have changed the file, add --unauthenticated", .data)
            }
        }
        throw StartError("the backup \(file) is damaged or was edited, so nothing was restored; use another one", .data)
    }

    /// Only these bytes are authenticated. SQLite would also read a journal beside the backup.
    private func copyDatabase(to temporary: DataDirectory, _ progress: @escaping (String) -> Void) throws {
        try temporary.makeDatabaseFile()
        let descriptor = open(temporary.databaseFile, O_WRONLY | O_CLOEXEC)
        defer { if descriptor >= 0 { close(descriptor) } }
        var bytes = 0
        try BackupMAC.forEachPart(of: file) { part in
            guard writeAll(part, to: descriptor) else {
                throw StartError(cannot: "write the database in \(directory.path)", errno)
            }
            bytes += part.count
            progress("copied \(bytes) bytes")
        }
    }
}
