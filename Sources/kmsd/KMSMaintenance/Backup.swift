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

    package init(of directory: DataDirectory, to file: String? = nil) {
        self.directory = directory
        target = file
    }

    /// For messages.
    private var file: String { target ?? directory.backups.path }

    package struct Result: Sendable {
        /// The backup has every object that was created before this second.
        var start: Timestamp
        /// Without symbolic links.
        package var file: String = ""
        /// In bytes.
        package var size: Int
        package var objects: Int
        package var auditRecords: Int
        /// The folder with archives of the audit log, if there are any: they are not in the backup.
        package var archives: String?
        /// The new name of the file's earlier content, if that may have keys which this KMS lacks.
        package var keptAside: String?
    }

    /// What a backup says about itself.
    struct Manifest: Codable, Sendable {
        /// Of this format.
        var version = 1
        var kmsd: String
        /// When it began. RFC 3339, UTC.
        var time: String
    }

    /// The file appears under its name when it is whole, has been checked and is on the disk.
    ///
    /// - Parameter onPrune: called with each deleted backup.
    package func run(onPrune: (String) -> Void = { _ in }) throws -> Result {
        // A repeated command is no failed backup.
        let isRepeat = target != nil && !overwrites && access(file, F_OK) == 0
        var done: Result?
        defer { if !isRepeat { BackupStatus.record(done.map { ($0.start, $0.file) }, in: directory) } }
        try directory.checkModes()
        let result = try target == nil ? createInFolder(onPrune) : create(file, onPrune)
        done = result
        return result
    }

    private func createInFolder(_ onPrune: (String) -> Void) throws -> Result {
        let folder = directory.backups
        try folder.make()
        return try OldBackups.locking(folder.path) {
            var start = try startTime()
            for _ in 0..<100 where Path.isTaken(folder.file(at: start)) {
                Gate.pause(milliseconds: 25)
                start = .now
            }
            let result = try create(folder.file(at: start), start: start, onPrune)
            let lineage = try KMSDatabase.openForReading(result.file).read(BackupLineage.init)
            try OldBackups(space: BackupSpace(in: folder.path, for: directory), lineage: lineage).deleteSuperseded()
            return result
        }
    }

    private func create(_ path: String, start: Timestamp? = nil, _ onPrune: (String) -> Void) throws -> Result {
        let place = try OutputFile.place(path, outsideOf: directory)
        guard overwrites || access(place, F_OK) != 0 else { throw exists }
        try refuseIrreplaceable(place)
        guard var new = AtomicFile(place) else { throw failure(errno) }
        // A file system that knows no owners is as good a place as any.
        _ = FileOwner(of: Path.parent(of: place))?.take(new.descriptor)
        let temporary = new.temporaryPath
        defer { for suffix in ["-journal", "-wal", "-shm"] { unlink(temporary + suffix) } }
        var result: Result
        do {
            result = try fill(temporary, start: start, onPrune)
            result.file = place
            if overwrites { result.keptAside = try keepAside(place, for: temporary) }
        } catch let error as DatabaseError {
            throw StartError(cannotWrite: "the backup \(file)", error, at: temporary)
        }
        guard new.commit(overwrites: overwrites) else { throw errno == EEXIST ? exists : failure(errno) }
        try FileCheck.sync(Path.parent(of: place))
        return result
    }

    /// Renames a backup of another KMS, or of a time that a restore has discarded. Returns its new name.
    private func keepAside(_ place: String, for new: String) throws -> String? {
        guard let old = BackupLineage.Origin(of: place),
            try !KMSDatabase.openForReading(new).read(BackupLineage.init).includes(old)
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

    /// `--force` is for older backups. A mistyped name must not destroy a key or the database behind a symbolic link.
    private func refuseIrreplaceable(_ place: String) throws(StartError) {
        let start = Self.start(of: place)
        // Byte 18 is 2 in a database with a write-ahead log, such as another kmsd's. A backup has no such log.
        let isDatabase =
            FileIdentity(of: place) == FileIdentity(of: directory.databaseFile)
            || (start.starts(with: "SQLite format 3".utf8) && start[18] == 2)
        // A passphrase, a PEM key and an exported key are text. A damaged backup is not.
        let text = start.prefix { $0 != 0 }
        let isText =
            !"SQLite format 3".utf8.starts(with: text) && text.allSatisfy { $0 >= 0x20 || (9...13).contains($0) }
            && (start.dropFirst(text.count).allSatisfy { $0 == 0 } || start.starts(with: [0xFF, 0xFE]))
        guard isDatabase || isText || MasterKeyFile.mayBe(at: place) else { return }
        throw StartError(
            "\(file) \(isDatabase ? "is the database of a server" : "may hold a key") and was not changed; specify another file",
            .cannotCreate)
    }

    /// The first 20 bytes, padded with zeros.
    private static func start(of path: String) -> [UInt8] {
        var bytes = [UInt8](repeating: 0, count: 20)
        let descriptor = open(path, O_RDONLY | O_CLOEXEC | O_NONBLOCK)
        guard descriptor >= 0 else { return bytes }
        defer { close(descriptor) }
        _ = read(descriptor, &bytes, 20)
        return bytes
    }

    private func fill(_ temporary: String, start: Timestamp?, _ onPrune: (String) -> Void) throws -> Result {
        let source = try KMSDatabase.openWithoutTrace(directory.databaseFile)
        defer { try? source.close() }
        let space = BackupSpace(in: Path.parent(of: temporary), for: directory)
        if prunes || target == nil { try prune(space, for: source, onPrune) }
        var configuration = Configuration()
        configuration.label = "kmsd backup"
        let copy = try DatabaseQueue(path: temporary, configuration: configuration)
        let start = try start ?? startTime()
        // Before the database, so that nothing is missing that leaves the one for the other meanwhile.
        let journal = try JournalFiles(in: directory.path).contents.flatMap { $0 }
        try copy.writeWithoutTransaction { db in try snapshot(source, to: db, within: space) }
        try source.close()
        let manifest = Manifest(kmsd: ProductVersion.text, time: start.rfc3339)
        let result = try copy.writeWithoutTransaction { db in
            // One file, without a write-ahead log beside it.
            try db.execute(sql: "PRAGMA journal_mode = DELETE; PRAGMA synchronous = FULL")
            try db.execute(sql: "PRAGMA application_id = \(KMSDatabase.applicationID)")
            try SettingStore.set(.backup, Array(try JSONEncoder().encode(manifest)), in: db)
            try SettingStore.set(.journal, journal, in: db)
            try RetentionFile(in: directory).save(to: db)
            try checkIntegrity(db)
            return Result(
                start: start, size: 0, objects: try Int.fetchOne(db, sql: "SELECT count(*) FROM sobject") ?? 0,
                auditRecords: try Int.fetchOne(db, sql: "SELECT count(*) FROM audit") ?? 0)
        }
        let key = try copy.read { db in try BackupKey(in: directory, of: db) }
        try copy.close()
        if let key { try BackupMAC.append(to: temporary, key: key) }
        var status = stat()
        guard stat(temporary, &status) == 0 else { throw StartError(cannot: "access \(temporary)", errno) }
        let folder = ArchiveFolder(of: directory)
        return Result(
            start: start, size: Int(status.st_size), objects: result.objects, auditRecords: result.auditRecords,
            archives: try folder.archives().isEmpty ? nil : folder.path)
    }

    /// Clients compare whole seconds. If the newest object is of this second, the backup begins in the next one.
    private func startTime() throws -> Timestamp {
        let source = try KMSDatabase.openWithoutTrace(directory.databaseFile)
        defer { try? source.close() }
        let query: String = "SELECT json_extract(attributes, '$.created_at') FROM sobject ORDER BY rowid DESC LIMIT 1"
        // The integrity check reports a damaged database.
        let newest: String? = try? source.read { db in try String.fetchOne(db, sql: query) }
        for _ in 0..<50 where Timestamp.now.description == newest { Gate.pause(milliseconds: 25) }
        return .now
    }

    private func prune(_ space: BackupSpace, for source: DatabaseQueue, _ onPrune: (String) -> Void) throws {
        let size = try source.read { db in try DatabaseSize(db) }
        // The margin is for what the server writes during the backup.
        let bytes = size.pages * size.page * 9 / 8
        guard space.shortfall(for: bytes) > 0 else { return }
        // With a damaged database, every old backup may be needed.
        try source.read(checkIntegrity)
        try OldBackups(space: space, lineage: source.read(BackupLineage.init)).prune(
            toFit: bytes, onDelete: onPrune)
    }

    /// Copies one state of the database. Writers are neither in it nor held up by it.
    private func snapshot(_ source: DatabaseQueue, to copy: Database, within space: BackupSpace) throws {
        try source.read { db in
            // This first read fixes the state for all steps.
            let size = try DatabaseSize(db)
            try space.check(size.pages * size.page)
            try db.backup(to: copy, pagesPerStep: 1_024) { try space.check($0.remainingPageCount * size.page) }
        }
    }

    private func checkIntegrity(_ db: Database) throws {
        guard let problem = try String.fetchOne(db, sql: "PRAGMA integrity_check(1)"), problem != "ok" else { return }
        throw StartError("no backup was created, because the database is damaged: \(problem)", .data)
    }

    private func failure(_ number: Int32) -> StartError {
        StartError(cannot: "write \(file)", number, otherwise: .cannotCreate)
    }
}
