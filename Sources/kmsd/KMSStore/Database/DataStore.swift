package import GRDB
internal import KMSModel
internal import KMSSupport

/// A data directory, opened to work with: the database and the keys in it.
package struct DataStore: Sendable {
    package enum Role: Sendable {
        case primary
        /// Its data is older than the primary's, so its upgrade says nothing about revocations.
        case standby
        /// The caller verifies the data, and replays the revocations.
        case backup
    }

    package let pool: DatabasePool
    package let masterKey: FoundMasterKey
    package let keys: StoreKeys
    package let revocationFile: RevocationFile

    /// Opens a data directory, whose modes and lock the caller has seen to. It ends what an interrupted command left, and
    /// repeats the revocations that an older copy of the directory lacks.
    ///
    /// - Parameter tell: as in `KMSDatabase.open`, and with whatever else it has done or could not do.
    /// - Throws: `StartError` for a missing or wrong master key and a database that does not open, or was edited.
    package static func open(
        _ directory: DataDirectory, masterKey source: MasterKeySource, as role: Role = .primary,
        tell: (String) -> Void = { _ in }
    ) throws -> DataStore {
        // Nothing is written before it is known that the master key is the right one.
        var found = try masterKey(of: directory, from: source)
        let rows = try KMSDatabase.openForReading(directory.databaseFile).read { db in
            try FormatMark(of: found, directory)?.refuseOlder(db, found)
            return try StoreKeys.rowMACs(found.key, in: db)
        }
        let pool = try KMSDatabase.open(directory.databaseFile, rows: rows, tell: tell)
        let isLive = role != .backup
        var later: [Revocations.Entry] = []
        if isLive { later = laterRevocations(of: directory, found, pool, tell) }
        let keys = try pool.write { db in
            let isUpgrade = try StoreKeys.upgrade(found.key, in: db)
            let keys = try StoreKeys.open(try engine(directory, found, in: db), in: db)
            if isLive { try refuseEdits(of: directory, keys, checksRows: !isUpgrade, in: db) }
            try keys.authenticateWrites(in: db)
            guard isLive else { return keys }
            let earlier = try RetiredKeys(of: directory).predecessors(of: found.key, in: [])
            for change in try Replay(with: keys, earlierKeys: earlier, in: db).run(later) { tell(replayNotice(change)) }
            if isUpgrade, role == .primary { try keys.revocations.recordUpgrade(in: db) }
            return keys
        }
        try BackupKey(found.key).save(in: directory)
        if isLive { found = try tidyKeyFiles(of: directory, found, source, pool, tell) }
        let store = DataStore(
            pool: pool, masterKey: found, keys: keys, revocationFile: RevocationFile(of: directory, keys))
        if isLive { store.copyRevocations(tell: tell) }
        return store
    }

    package static func replayNotice(_ change: String) -> String {
        "this data was older than a revocation, which was repeated: \(change)"
    }

    private static func refuseEdits(of directory: DataDirectory, _ keys: StoreKeys, checksRows: Bool, in db: Database)
        throws
    {
        guard let head = try AuditStore.head(in: db), keys.chain.isAuthentic(head) else {
            throw StartError(
                "the audit log in \(directory.databaseFile) is damaged, or was modified outside kmsd; "
                    + StartError.damageRemedy, .data)
        }
        if checksRows { try keys.rows.refuseEdits(in: db) }
    }

    /// A failing backup disk must not stop the KMS. A server repeats the revocations once that disk responds.
    private static func laterRevocations(
        of directory: DataDirectory, _ found: FoundMasterKey, _ pool: DatabasePool, _ tell: (String) -> Void
    ) -> [Revocations.Entry] {
        do {
            let (keys, stored) = try pool.read { db in
                (try StoreKeys.open(engine(directory, found, in: db), in: db), try Revocations.lines(in: db))
            }
            let file = RevocationFile(of: directory, keys)
            return Set(try directory.backups.withTimeout(file.lines)).subtracting(stored).compactMap(
                keys.revocations.entry)
        } catch {
            tell("\(error)")
            return []
        }
    }

    /// Finishes an interrupted rotation, and leaves no master key where a copy of the data would have it.
    private static func tidyKeyFiles(
        of directory: DataDirectory, _ key: FoundMasterKey, _ source: MasterKeySource, _ pool: DatabasePool,
        _ tell: (String) -> Void
    ) throws -> FoundMasterKey {
        let (replacement, standing) = try pool.read { db in
            (try KeyReplacement.latest(in: db), try TestedMasterKey(in: directory).standing(in: db))
        }
        var found = try directory.settle(key, after: replacement, tell: tell)
        RetiredKeys(of: directory).encryptLeftovers(under: found.key, tell: tell)
        let folder = KeyFolder(of: directory)
        let id = try found.key.id(in: ProcessContext.get())
        for data in [directory] + directory.replaced where found.fallback == nil {
            // The next start would name the file again.
            if source.file == data.masterKeyFile {
                tell(
                    "a copy of \(data.path) has the master key, as long as --master-key-file names \(data.masterKeyFile)"
                )
                continue
            }
            let isTested = standing != .untested && KeyFolder.id(ofFile: data.masterKeyFile) == id
            guard let moved = folder.takeKey(from: data, isTested: isTested, tell: tell),
                case .file(data.masterKeyFile, let isWrapped) = found.place
            else { continue }
            found.place = .file(moved, isWrapped: isWrapped)
        }
        if source.file == nil, found.fallback == nil, case .file(let file, let isWrapped) = found.place {
            // The key folder may be read-only.
            found.place = .file((try? folder.makeDefault(file)) ?? file, isWrapped: isWrapped)
        }
        FormatMark(of: found, directory)?.set()
        return found
    }

    /// A command's change, with its revocations.
    package func change<Value>(tell: (String) -> Void, _ body: (Database) throws -> Value) throws -> Value {
        let value = try pool.write { db in
            let value = try body(db)
            try keys.revocations.record(in: db)
            return value
        }
        copyRevocations(tell: tell)
        return value
    }

    /// After a failure, the database has the only record until the next attempt.
    private func copyRevocations(tell: (String) -> Void) {
        do {
            try DataDirectory(Path.parent(of: pool.path)).backups.withTimeout { try revocationFile.update() }
        } catch {
            tell("the revocations were not copied to the backups: \(error)")
        }
    }

    /// Finds the master key, and proves that it is the database's. Nothing is written.
    package static func masterKey(of directory: DataDirectory, from source: MasterKeySource) throws -> FoundMasterKey {
        let journal = try JournalFiles(in: directory.path)
        return try KMSDatabase.read(directory) { db in
            let found = try directory.masterKey(from: source, in: db)
            try refuseGap(in: db, of: directory, try engine(directory, found, in: db), journal)
            return found
        }
    }

    /// Records that continue from an older state would cover up for what is lost. And nothing may be written: with another
    /// database the write-ahead log that is missing would be of no use.
    private static func refuseGap(
        in db: Database, of directory: DataDirectory, _ engine: CryptoEngine, _ journal: JournalFiles
    ) throws {
        guard let head = try? AuditStore.head(in: db), let chain = try? StoreKeys.open(engine, in: db).chain,
            let gap = LeftJournal(journal, chain, after: head.position).gap(after: head.count)
        else { return }
        throw StartError(
            "\(gap). Put kmsd.sqlite-wal next to \(directory.databaseFile), or restore a backup; "
                + "to continue without these changes, "
                + "remove \(AuditJournal.paths(in: directory.path).joined(separator: " and "))", .data)
    }

    /// Which master key the database is sealed under.
    package static func masterKeyID(in db: Database) throws -> String? {
        try SettingStore.value(.masterKeyID, in: db).map { String(decoding: $0, as: UTF8.self) }
    }

    /// - Throws: `StartError` when the master key is not the database's.
    package static func engine(_ directory: DataDirectory, _ found: FoundMasterKey, in db: Database) throws
        -> CryptoEngine
    {
        let engine = try CryptoEngine(masterKey: found.key, in: try ProcessContext.get())
        guard try StoreKeys.check(engine, in: db) != .foreign else { throw directory.wrongMasterKey(found.place) }
        return engine
    }
}
