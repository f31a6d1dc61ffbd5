internal import FoundationEssentials
internal import GRDB
internal import Glibc
internal import KMSModel
package import KMSStore
internal import KMSSupport

/// `kmsd backup`: one file with everything of a data directory but the master key, whether a server works with it or not.
package struct Backup: Sendable {
    package var directory: DataDirectory
    /// Nil writes into the directory's `BackupFolder`, and deletes the backups that this one supersedes there.
    private let target: String?
    /// An existing file is replaced.
    package var overwrites = false
    /// Old automatic backups beside the file are deleted if space is short.
    package var prunes = false

    package var environment: BackupEnvironment = BackupEnvironment()
    /// The restore's checks need the key. Without it, the backup gets no verdict, and supersedes no checked one.
    package var masterKey: MasterKey?
    /// Called with true at each step that keeps the live database from emptying its log, and then with false.
    package var onSnapshot: @Sendable (Bool) -> Void = { _ in }

    package init(of directory: DataDirectory, to file: String? = nil) {
        self.directory = directory
        target = file
    }

    /// For messages.
    private var file: String { target ?? directory.backups.path }

    package struct Result: Sendable {
        /// Without symbolic links.
        package var file: String = ""
        /// In bytes.
        package var size: Int = 0
        package var objects: Int = 0
        package var auditRecords: Int = 0
        package var verdict: BackupVerdict?
        /// The folder with archives of the audit log, if there are any: they are not in the backup.
        package var archives: String?
        /// The new name of the file's earlier content, which this backup does not supersede.
        package var keptAside: String?
        /// The backups and replaced data that an earlier master key still opens.
        package var oldKeyFiles: [String] = []
    }

    /// The file appears under its name when it is whole, has been checked and is on the disk. A damaged one is written too,
    /// because it has the other keys.
    ///
    /// - Parameters:
    ///   - onPrune: called with each deleted backup.
    ///   - tell: called with each finding.
    package func run(onPrune: (String) -> Void = { _ in }, tell: @escaping (String) -> Void = { _ in }) throws -> Result
    {
        try directory.checkModes()
        do {
            guard target != nil else { return try createInFolder(onPrune, tell) }
            return try create(file, start: startTime(), onPrune, tell).result
        } catch {
            // A mistyped or repeated name is no failed backup.
            let isRefusal = target != nil && [.cannotCreate, .usage].contains((error as? StartError)?.cause)
            if !isRefusal { try? BackupStatus.update(in: directory) { $0.hasFailed = true } }
            throw error
        }
    }

    private func createInFolder(_ onPrune: (String) -> Void, _ tell: @escaping (String) -> Void) throws -> Result {
        let folder = directory.backups
        try folder.prepare()
        return try BackupRetention.locking(folder.path) {
            let start = startTime()
            var name = start
            while Path.isTaken(folder.file(at: name)) { name = Timestamp(seconds: name.seconds + 1) }
            var (result, written) = try create(folder.file(at: name), start: start, onPrune, tell)
            guard let masterKey, written.verdict != nil, written.content.newestObject != nil else { return result }
            result.oldKeyFiles =
                try BackupUpkeep(
                    folder: folder.path, directory: directory, masterKey: masterKey, environment: environment
                ).run(after: written)
                .oldKeyFiles
                + BackupSchedule.replacedData(of: directory, before: written.content)
            return result
        }
    }

    private func create(
        _ path: String, start: Timestamp, _ onPrune: (String) -> Void, _ tell: @escaping (String) -> Void
    )
        throws -> (result: Result, written: BackupFile)
    {
        let place = try OutputFile.place(path, outsideOf: directory)
        guard overwrites || access(place, F_OK) != 0 else { throw exists }
        try OutputFile.refuseIrreplaceable(place, named: file, directory)
        guard var new = AtomicFile(place) else { throw failure(errno) }
        // A file system that knows no owners is as good a place as any.
        _ = FileOwner(of: Path.parent(of: place))?.take(new.descriptor)
        let temporary = new.temporaryPath
        defer { for suffix in ["-journal", "-wal", "-shm"] { unlink(temporary + suffix) } }
        var result: Result
        do {
            result = try fill(temporary, start: start, onPrune, tell)
        } catch let error as DatabaseError {
            throw StartError(cannotWrite: "the backup \(file)", error, at: temporary)
        }
        guard let written = BackupFile(temporary) else {
            throw StartError(
                "no backup was created, because the database is too damaged; run kmsd restore --replace", .data)
        }
        result.file = place
        if overwrites { result.keptAside = try keepAside(place, for: written) }
        guard new.commit(overwrites: overwrites) else { throw errno == EEXIST ? exists : failure(errno) }
        try FileCheck.sync(Path.parent(of: place))
        try record(written, at: place)
        return (result, written)
    }

    private func record(_ backup: BackupFile, at place: String) throws {
        guard let verdict = backup.verdict else { return }
        let isElsewhere = environment.survives(place, directory.databaseFile)
        try BackupStatus.update(in: directory) { status in
            status.hasFailed = false
            status.isDamaged = verdict.grade != .intact
            guard verdict.isAccepted else { return }
            status.lastSuccess = backup.time
            if isElsewhere { status.record(.init(of: backup, at: place, environment)) }
        }
    }

    /// Renames a backup that the new one does not supersede. Returns its new name.
    private func keepAside(_ place: String, for new: BackupFile) throws -> String? {
        guard let old = BackupFile(place),
            !BackupVerdict.is(new.verdict, asGoodAs: old.verdict)
                || (try? old.isContinued(by: KMSDatabase.openForReading(new.path))) != true
        else { return nil }
        let name = "\(place).kept-\(Timestamp(seconds: old.time))"
        let names = [name] + (2...100).map { "\(name)-\($0)" }
        guard let free = names.first(where: { !Path.isTaken($0) }) else { throw exists }
        guard rename(place, free) == 0 else { throw failure(errno) }
        return free
    }

    private var exists: StartError {
        StartError("\(file) exists and was not changed; specify another file, or add --force", .cannotCreate)
    }

    private func fill(
        _ temporary: String, start: Timestamp, _ onPrune: (String) -> Void, _ tell: @escaping (String) -> Void
    )
        throws -> Result
    {
        let source = try KMSDatabase.openWithoutTrace(directory.databaseFile)
        defer { try? source.close() }
        let space = BackupSpace(in: Path.parent(of: temporary), for: directory)
        if prunes || target == nil { try prune(space, for: source, onPrune) }
        var configuration = Configuration()
        configuration.label = "kmsd backup"
        let copy = try DatabaseQueue(path: temporary, configuration: configuration)
        // Before the database, so that nothing is missing that leaves the one for the other meanwhile.
        let journal = try JournalFiles(in: directory.path).contents.flatMap { $0 }
        try copy.writeWithoutTransaction { db in try snapshot(source, to: db, within: space) }
        try source.close()
        var result = Result()
        try copy.writeWithoutTransaction { db in
            // One file, without a write-ahead log beside it.
            try db.execute(sql: "PRAGMA journal_mode = DELETE; PRAGMA application_id = \(KMSDatabase.applicationID)")
            try SettingStore.set(.journal, journal, in: db)
            try RetentionFile(in: directory).save(to: db)
            result.verdict = try check(db, tell)
            let manifest = BackupFile.Manifest(kmsd: ProductVersion.text, time: start.rfc3339, verdict: result.verdict)
            try SettingStore.set(.backup, Array(try JSONEncoder().encode(manifest)), in: db)
            result.objects = (try? Int.fetchOne(db, sql: "SELECT count(*) FROM sobject")) ?? 0
            result.auditRecords = (try? Int.fetchOne(db, sql: "SELECT count(*) FROM audit")) ?? 0
        }
        let key = try copy.read { db in try BackupKey(in: directory, of: db) }
        try copy.close()
        if let key { try BackupMAC.append(to: temporary, key: key) }
        result.size = FileStamp(of: temporary)?.size ?? 0
        let folder = ArchiveFolder(of: directory)
        result.archives = try folder.archives().isEmpty ? nil : folder.path
        return result
    }

    /// Runs the restore's checks. Without the key, or on an earlier release's data, only the file's structure is known.
    private func check(_ db: Database, _ tell: @escaping (String) -> Void) throws -> BackupVerdict? {
        var problem: String?
        if let masterKey, try Migrations.all.hasCompletedMigrations(db) {
            let engine = try CryptoEngine(masterKey: masterKey, in: ProcessContext.get())
            // An interrupted upgrade has not authenticated the rows yet.
            guard try [.whole, .foreign].contains(StoreKeys.check(engine, in: db)) else { return nil }
            try? StoreKeys.open(engine, in: db).rows.addFunctions(to: db)
            let verdict = BackupVerdict(try Verification.run(db, engine, skipsAccepted: true, tell: tell))
            guard verdict.isAccepted, let invalid = environment.retentionProblem(directory) else { return verdict }
            problem = "kmsd would not start with these limits, so correct them: \(invalid)"
        } else if let line = try String.fetchOne(db, sql: "PRAGMA integrity_check(1)"), line != "ok" {
            problem = "database: \(line)"
        }
        guard let problem else { return nil }
        tell(problem)
        return BackupVerdict(damage: problem)
    }

    /// Clients compare whole seconds. If the newest object is of this second, the backup begins in the next one.
    private func startTime() -> Timestamp {
        let query: String = "SELECT json_extract(attributes, '$.created_at') FROM sobject ORDER BY rowid DESC LIMIT 1"
        // The integrity check reports a damaged database.
        let newest: String? = try? KMSDatabase.read(directory) { db in try String.fetchOne(db, sql: query) }
        for _ in 0..<50 where Timestamp.now.description == newest { Gate.pause(milliseconds: 25) }
        return environment.now()
    }

    private func prune(_ space: BackupSpace, for source: DatabaseQueue, _ onPrune: (String) -> Void) throws {
        let size = try source.read { db in try DatabaseSize(db) }
        // The margin is for what the server writes during the backup.
        let bytes = size.pages * size.page * 9 / 8
        guard space.shortfall(for: bytes) > 0 else { return }
        let retention = try BackupRetention(in: space.folder, of: directory, environment)
        var keeper = try source.read { db in try BackupKey(in: directory, of: db) }.flatMap(retention.lastIntact)
        // The backups of an earlier release have no verdict. With a damaged database, each of them may be needed.
        if keeper == nil, try source.read({ db in try check(db) { _ in } })?.grade == .intact {
            keeper = retention.own.first
        }
        guard let keeper else { return }
        try retention.prune(before: keeper, toFit: bytes, in: space, onDelete: onPrune)
    }

    /// Copies one state of the database. Writers are neither in it nor held up by it.
    private func snapshot(_ source: DatabaseQueue, to copy: Database, within space: BackupSpace) throws {
        // The file is flushed once, when it is complete.
        try copy.execute(sql: "PRAGMA synchronous = OFF")
        onSnapshot(true)
        defer { onSnapshot(false) }
        try source.read { db in
            // This first read fixes the state for all steps.
            let size = try DatabaseSize(db)
            try space.check(size.pages * size.page)
            try db.backup(to: copy, pagesPerStep: 1_024) { progress in
                onSnapshot(true)
                try space.check(progress.remainingPageCount * size.page)
            }
        }
    }

    private func failure(_ number: Int32) -> StartError {
        StartError(cannot: "write \(file)", number, otherwise: .cannotCreate)
    }
}
