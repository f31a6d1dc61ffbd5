// SPDX-License-Identifier: Apache-2.0
internal import GRDB
internal import Glibc
internal import KMSStore
internal import KMSSupport

/// A backup in a restore's temporary directory, which the checks have accepted.
struct UnpackedBackup {
    let store: DataStore
    let masterKeys: RestoreKeys
    let verification: Verification.Result
    /// False for the backup of a release without a MAC, and for a damaged file.
    let isAuthenticated: Bool
    /// Nil for an intact backup. Otherwise a line for each thing that was left out or restricted.
    private(set) var losses: [String]?
    private(set) var damagedIDs: Set<String> = []
    /// The revocations that must be applied to the salvaged rows.
    private(set) var revocations: [Revocations.Entry] = []

    init(
        of restoration: Restoration, in temporary: DataDirectory, progress: @escaping (String) -> Void,
        tell: @escaping (String) -> Void
    ) throws {
        let file = restoration.file
        try Self.copyDatabase(file, to: temporary, progress)
        let code = try BackupMAC.remove(from: temporary.databaseFile)
        // SQLite cannot commit a transaction that has met a damaged page.
        let (keys, format, isWhole) = try KMSDatabase.openForReading(temporary.databaseFile).unsafeRead { db in
            let keys = try RestoreKeys(
                of: file, db, from: restoration.masterKey, for: restoration.tested ?? restoration.directory,
                isTest: restoration.tested != nil)
            let format = try StoreKeys.check(CryptoEngine(masterKey: keys.ofBackup, in: ProcessContext.get()), in: db)
            return (keys, format, try format != .whole || DatabaseCheck.isWhole(db, Findings { _ in }))
        }
        masterKeys = keys
        isAuthenticated =
            try code.map { try BackupMAC.isValid($0, for: temporary.databaseFile, key: BackupKey(keys.ofBackup)) }
            ?? false
        if !isAuthenticated { try Self.admit(format, hasCode: code != nil, restoration) }
        // What no row's MAC covers is derived again.
        if format == .whole, !isWhole || !isAuthenticated {
            tell("the file is damaged, so its readable rows are copied into a new database")
            try DatabaseRebuild.run(in: temporary)
        }
        try DatabaseQueue(path: temporary.databaseFile).writeWithoutTransaction(KMSDatabase.makeShrinkable)
        var store = try Self.open(temporary, keys.ofBackup, progress)
        var verification = try Self.verify(store, progress, tell)
        if !BackupVerdict(verification).isAccepted {
            guard restoration.acceptsDamage else {
                throw StartError(
                    "\(verification.summary) in the backup \(file), so nothing was restored; specify an earlier backup, "
                        + "or \(restoration.damageOption)", .data)
            }
            try store.pool.close()
            damagedIDs = Set(verification.damagedRows.map(\.id))
            (losses, revocations) = try Self.salvage(temporary, verification.damagedRows, store.keys)
            store = try Self.open(temporary, keys.ofBackup, progress)
            verification = try Self.verify(store, progress) { _ in }
            guard BackupVerdict(verification).isAccepted else {
                throw StartError(
                    "the backup \(file) is too damaged (\(verification.firstFinding ?? "")); use another one", .data)
            }
        }
        self.store = store
        self.verification = verification
    }

    /// Decides about a file without a valid MAC.
    private static func admit(_ format: StoreKeys.Check, hasCode: Bool, _ restoration: Restoration) throws(StartError) {
        let problem =
            "the backup \(restoration.file) is damaged or was edited, so nothing was restored; use another one"
        switch format {
        case .whole:
            guard !restoration.acceptsDamage else { return }
            throw StartError(
                "\(problem), or \(restoration.damageOption)", .data)
        case .withoutBackupKey where !hasCode:
            guard !restoration.acceptsUnauthenticated, restoration.tested == nil else { return }
            throw StartError(
                "an early release wrote \(restoration.file), so edited permissions cannot be detected, and nothing was "
                    + "restored; if nobody could have changed the file, add --unauthenticated", .data)
        case .withoutBackupKey, .withoutRowMACs, .foreign: throw StartError(problem, .data)
        }
    }

    /// Takes the key itself, so that nobody is asked for its passphrase again.
    private static func open(_ directory: DataDirectory, _ key: MasterKey, _ progress: (String) -> Void) throws
        -> DataStore
    {
        try DataStore.open(directory, masterKey: MasterKeySource(variable: key.text), as: .backup, tell: progress)
    }

    private static func verify(
        _ store: DataStore, _ progress: @escaping (String) -> Void, _ tell: @escaping (String) -> Void
    )
        throws -> Verification.Result
    {
        try store.pool.read { db in
            try Verification.run(db, store.keys.engine, skipsAccepted: true, progress: progress, tell: tell)
        }
    }

    private static func salvage(_ directory: DataDirectory, _ rows: [Salvage.Row], _ keys: StoreKeys) throws -> (
        [String], [Revocations.Entry]
    ) {
        var configuration = Configuration()
        configuration.foreignKeysEnabled = false
        let database = try DatabaseQueue(path: directory.databaseFile, configuration: configuration)
        defer { try? database.close() }
        return try database.write { db in try Salvage(with: keys, in: db).run(rows) }
    }

    /// Keeps later backups from reporting the same damage, and retention from deleting the keys that were left out.
    func acceptDamage(in db: Database) throws {
        guard losses != nil || verification.findings > 0 else { return }
        var damage = AcceptedDamage(in: db)
        // The restore's own records may have changed what is said about the last one.
        damage.logFindings = Set(try Verification.run(db, store.keys.engine) { _ in }.logFindings)
        if losses != nil { damage.lossesThrough = try BackupContent(db).records }
        try damage.store(in: db)
    }

    /// Only these bytes are authenticated. SQLite would also read a journal beside the backup.
    private static func copyDatabase(_ file: String, to temporary: DataDirectory, _ progress: (String) -> Void) throws {
        try temporary.makeDatabaseFile()
        let descriptor = Glibc.open(temporary.databaseFile, O_WRONLY | O_CLOEXEC)
        defer { if descriptor >= 0 { close(descriptor) } }
        var bytes = 0
        try BackupMAC.forEachPart(of: file) { part in
            guard writeAll(part, to: descriptor) else {
                throw StartError(cannot: "write \(temporary.databaseFile)", errno)
            }
            bytes += part.count
            progress("copied \(bytes) bytes")
        }
    }
}
