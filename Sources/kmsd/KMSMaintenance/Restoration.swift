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
    /// Restores what is intact in a backup that the checks refuse.
    package var acceptsDamage: Bool = false
    /// Stops the server of the replaced data, once the backup has been verified.
    package var stopServer: @Sendable () throws -> Void = {}
    /// Makes this a test for that KMS, which gets no key file and no revocation.
    var tested: DataDirectory?
    package var environment: BackupEnvironment = BackupEnvironment()

    var damageOption: String {
        "add --accept-damage to \(tested == nil ? "this command" : "a restore"), which keeps all that is intact"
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
        /// What was damaged, and is left out or restricted.
        package var losses: [String] = []
        /// False for the backup of a release without a MAC, and for a damaged file.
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
        /// The objects that only the replaced data has, and those that it did not have, and that are usable again.
        package var missingObjects: [String] = []
        package var returnedObjects: [String] = []
        /// Whether both lists are unknown, because the replaced data cannot be read.
        package var isKeptDataUnreadable: Bool = false
    }

    /// - Parameters:
    ///   - progress: called now and then with what has been done until then.
    ///   - tell: gets what the verification finds.
    package func run(
        progress: @escaping (String) -> Void = { _ in }, tell: @escaping (String) -> Void
    ) throws -> Result {
        let target = try RestoreTarget(directory, replaces: replaces)
        let manifest = try manifest()
        if tested != nil, masterKey.file == nil, masterKey.variable == nil {
            throw StartError(
                "specify your copy of the master key with --master-key-file FILE or in KMSD_MASTER_KEY", .noInput)
        }
        try RestoreKeys.require(masterKey, for: directory)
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
            guard let replaced = kept.map(DataDirectory.init) else { return result }
            if takeArchives(of: replaced) { result.archives = nil }
            let id = result.masterKeyFile.flatMap(KeyFolder.id)
            let isStored = id != nil && KeyFolder.id(ofFile: replaced.masterKeyFile) == id
            KeyFolder(of: directory).takeKey(from: replaced, isTested: isStored) { _ in }
            return result
        } catch let error as DatabaseError {
            throw StartError(cannotWrite: "the database", error, at: directory.path)
        }
    }

    // MARK: The backup

    private func manifest() throws -> BackupFile.Manifest {
        try checkHeader()
        let source = try KMSDatabase.openForReading(file, remedy: "use another backup")
        do {
            let value = try source.read { db in try SettingStore.value(.backup, in: db) }
            guard let value else {
                throw StartError(
                    "\(file) is a kmsd database, not a backup, so it may lack its latest changes; "
                        + "create a backup with: kmsd backup --data DIR FILE", .data)
            }
            let manifest = try JSONDecoder().decode(BackupFile.Manifest.self, from: Data(value))
            guard manifest.version == BackupFile.Manifest(kmsd: "", time: "").version else {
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
        guard file != "-" else { throw StartError("a restore reads no pipe; save the backup in a file first", .usage) }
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
        _ temporary: DataDirectory, _ manifest: BackupFile.Manifest, _ progress: @escaping (String) -> Void,
        _ tell: @escaping (String) -> Void, freeze: () throws -> Void
    ) throws -> Result {
        let backup = try UnpackedBackup(of: self, in: temporary, progress: progress, tell: tell)
        let (store, masterKeys) = (backup.store, backup.masterKeys)
        let authority = try store.pool.write { db in
            try SettingStore.remove(.backup, in: db)
            try temporary.makeJournal(try SettingStore.value(.journal, in: db) ?? [])
            try SettingStore.remove(.journal, in: db)
            try RetentionFile(in: temporary).restore(from: db, isWanted: keepsRetentionFile)
            try FleetStore.markReportsAsRestored(in: db)
            try KeyStore.derivePKCS11IDs(in: db)
            let postponed = try restartWaitingPeriods(in: db)
            let events = ["Restored from a backup of \(manifest.time)"] + (backup.losses ?? []).map { "Damaged: \($0)" }
            try store.keys.chain.append(events.map { AuditEvent(system: $0) } + postponed, in: db)
            try backup.acceptDamage(in: db)
            try ApprovalStore.withdrawAllVotes(in: db)
            return try TLSIdentityStore.find(.authority, in: db)
        }
        if let problem = environment.retentionProblem(temporary) {
            throw StartError(
                "kmsd would not start with the limits in the backup \(file), so nothing was restored (\(problem)). "
                    + "Add --ignore-retention, and set the limits in kmsd.conf", .data)
        }
        if let authority {
            let identity = try ServerIdentity(opening: authority, .authority, by: store.keys.engine)
            try temporary.write(Secret(try identity.certificate.pem()), to: temporary.authorityFile, mode: 0o644)
        }
        var result = Result(
            time: manifest.time, verification: backup.verification, losses: backup.losses ?? [],
            isAuthenticated: backup.isAuthenticated, masterKey: masterKeys.ofBackup)
        try requireRevocations(store)
        if tested == nil {
            // A restore that cannot store its key must fail while the old server still runs.
            if masterKeys.hasFile { _ = try KeyFolder(of: directory).freeName() }
            try freeze()
            try catchUp(backup, from: Timestamp(iso8601: manifest.time) ?? .never, &result)
            try compareObjects(of: backup, &result)
            try BackupKey(masterKeys.latest).save(in: temporary)
            result.masterKeyFile = try masterKeys.install(for: directory)
        }
        result.deletions = try store.pool.read { db in try DeletionSchedule.all(in: db) }
        let link = try store.pool.read { db in try AuditStore.link(in: db) } ?? AuditLink()
        if link.archived.sequence > link.deleted.sequence { result.archives = ArchiveFolder(of: directory).path }
        try store.pool.writeWithoutTransaction { db in _ = try db.checkpoint(.truncate) }
        try store.pool.close()
        try FileCheck.sync(temporary.databaseFile)
        return result
    }

    /// The replaced data has all revocations, so with it a damaged file is harmless.
    private func requireRevocations(_ store: DataStore) throws {
        guard replaysRevocations, !acceptsMissingRevocations else { return }
        let later = LaterRevocations(of: directory, backup: file, store.keys)
        guard let gap = later.gaps.first, !later.hasReadData else { return }
        throw StartError(
            "a revocation may be missing (\(gap)), so nothing was restored. Use another copy of that file, or add "
                + "--accept-missing-revocations, and then revoke again what you revoked after the backup", .data)
    }

    /// Repeats the later rotations of the master key, and the later revocations.
    private func catchUp(_ backup: UnpackedBackup, from time: Timestamp, _ result: inout Result) throws {
        let (store, masterKeys) = (backup.store, backup.masterKeys)
        let later = LaterRevocations(of: directory, backup: file, store.keys)
        (result.knowsRevocations, result.gaps, result.isResealed) = (
            later.hasReadData || !later.entries.isEmpty, later.gaps, masterKeys.isRotated
        )
        result.revocations = try store.pool.write { db in
            var keys = store.keys
            if masterKeys.isRotated {
                keys = try MasterKeyRotation.reseal(
                    keys, under: masterKeys.latest, earlierKeys: masterKeys.earlier, in: db)
                try keys.chain.append([MasterKeyRotation.event], in: db)
            }
            return try Replay(with: keys, earlierKeys: masterKeys.earlier, in: db)
                .run(later.entries + backup.revocations, at: time, applies: replaysRevocations)
        }
    }

    private func compareObjects(of backup: UnpackedBackup, _ result: inout Result) throws {
        func names(in db: Database) throws -> [String: String] {
            let rows = try Row.fetchAll(db, sql: "SELECT kid, name FROM sobject WHERE \(DeletionSchedule.isNotDeleted)")
            return rows.reduce(into: [:]) { names, row in names[row["kid"] as String? ?? ""] = row["name"] as String? }
        }
        guard Path.isTaken(directory.databaseFile) else { return }
        // The data is often replaced because it is damaged.
        guard let before = try? KMSDatabase.read(directory, names) else {
            result.isKeptDataUnreadable = true
            return
        }
        let after = try backup.store.pool.read(names)
        result.missingObjects = before.filter { after[$0.key] == nil && !backup.damagedIDs.contains($0.key) }.values
            .sorted()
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
}
