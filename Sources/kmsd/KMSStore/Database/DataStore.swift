package import GRDB

/// A data directory, opened to work with: the database and the keys in it.
package struct DataStore: Sendable {
    package let pool: DatabasePool
    package let masterKey: FoundMasterKey
    package let keys: StoreKeys

    /// Opens a data directory, whose modes and lock the caller has seen to, and ends what an interrupted rotation of the
    /// master key left.
    ///
    /// - Parameter tell: as in `KMSDatabase.open`, and with what is left of an interrupted rotation.
    /// - Throws: `StartError` for a missing or wrong master key and a database that does not open.
    package static func open(
        _ directory: DataDirectory, masterKey source: MasterKeySource, tell: (String) -> Void = { _ in }
    ) throws -> DataStore {
        // Nothing is written before it is known that the master key is the right one.
        let found = try masterKey(of: directory, from: source)
        let pool = try KMSDatabase.open(directory.databaseFile, tell: tell)
        let keys = try pool.write { db in
            _ = try StoreKeys.upgrade(found.key, in: db)
            let keys = try StoreKeys.open(try engine(directory, found, in: db), in: db)
            guard let head = try AuditStore.head(in: db), keys.chain.isAuthentic(head) else {
                throw StartError(
                    "the audit log in \(directory.databaseFile) was modified outside kmsd; run kmsd verify, and "
                        + "restore a backup", .data)
            }
            return keys
        }
        try BackupKey(found.key).save(in: directory)
        let replacement = try pool.read { db in try KeyReplacement.latest(in: db) }
        return DataStore(pool: pool, masterKey: try directory.settle(found, after: replacement, tell: tell), keys: keys)
    }

    /// Finds the master key, and proves that it is the database's. Nothing is written.
    package static func masterKey(of directory: DataDirectory, from source: MasterKeySource) throws -> FoundMasterKey {
        let journal = try JournalFiles(in: directory.path)
        return try KMSDatabase.openForReading(directory.databaseFile).read { db in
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
        // The first kmsds had neither head nor journal.
        guard let head = try? AuditStore.head(in: db), let chain = try? StoreKeys.open(engine, in: db).chain,
            let gap = LeftJournal(journal, chain, after: head.position).gap(after: head.count)
        else { return }
        throw StartError(
            "\(gap). Put kmsd.sqlite-wal next to \(directory.databaseFile), or restore a backup; "
                + "to continue without these changes, "
                + "remove \(AuditJournal.paths(in: directory.path).joined(separator: " and "))", .data)
    }

    /// Which master key the database is sealed under; nil in one that an older kmsd wrote last.
    static func masterKeyID(in db: Database) throws -> String? {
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
