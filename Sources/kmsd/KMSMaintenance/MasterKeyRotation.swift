internal import GRDB
internal import Glibc
package import KMSStore
internal import KMSSupport

/// `kmsd rotate-master-key`: seals everything under a new master key.
///
/// Killed after any step, and within one, the directory opens: with the old key until the database is re-sealed, which
/// is one transaction, and with the new one from then on, because the database names its key and the new key was on the
/// disk before. The old key is kept under a dated name, encrypted under the new one, because older backups need it.
package struct MasterKeyRotation {
    package struct Result: Sendable {
        package var newKey: FoundMasterKey.Place
        package var oldKeyFile: String
        package let key: MasterKey
    }

    private let replacement: KeyReplacement
    private let directory: DataDirectory
    private let store: DataStore
    private let lock: FileLock
    private let newKey: MasterKey
    private let newText: Secret?
    /// The file that the key is in now, or will be.
    private let file: String
    private let newPlace: FoundMasterKey.Place

    /// Opens the directory, which nobody else may have open.
    ///
    /// - Parameter new: nil: as it is kept now, in a file.
    package init(
        _ directory: DataDirectory, from source: MasterKeySource, to new: (FoundMasterKey.Place) throws -> NewMasterKey
    ) throws {
        self.directory = directory
        try directory.checkModes()
        lock = try directory.lock()
        store = try MasterKeyRotation.open(directory, source)
        replacement = try KeyReplacement(of: store.masterKey.key, in: directory)
        let context = try ProcessContext.get()
        let kind = try new(store.masterKey.place)
        newKey = try kind.key(in: context)
        guard try newKey.id(in: context) != store.masterKey.key.id(in: context) else {
            throw StartError("the new master key is the same as the old one; nothing was changed", .usage)
        }
        newText = try kind.text(of: newKey, in: context)
        file = try Self.file(replacing: store.masterKey, isNeeded: newText != nil, in: directory)
        newPlace =
            switch kind {
            case .file: .file(file, isWrapped: false)
            case .passphrase: .file(file, isWrapped: true)
            case .variable(_, let name): .variable(name)
            }
    }

    /// The file in which kmsd looks for the present key.
    package static func ownFile(of directory: DataDirectory) throws -> String {
        try KMSDatabase.openForReading(directory.databaseFile).read(KeyFolder(of: directory).file)
    }

    private static func file(replacing old: FoundMasterKey, isNeeded: Bool, in directory: DataDirectory) throws
        -> String
    {
        if case .file(let path, _) = old.place { return path }
        let folder = KeyFolder(of: directory)
        let id = try old.key.id(in: ProcessContext.get())
        if let stale = folder.files.first(where: { KeyFolder.id(ofFile: $0) == id }) {
            throw StartError(
                "\(stale) would keep the old master key, which is also \(old.place.description), so nothing was changed; "
                    + "move that file away", .cannotCreate)
        }
        return isNeeded ? try folder.freeName() : directory.masterKeyFile
    }

    package var oldKey: MasterKey { store.masterKey.key }

    /// In this order; a test stops after each.
    package var steps: [() throws -> Void] { [writeSuccessor, reseal, replaceFile, encryptOldKey, emptyLog] }

    private static func open(_ directory: DataDirectory, _ source: MasterKeySource) throws -> DataStore {
        let store = try DataStore.open(directory, masterKey: source)
        // Another attempt would replace the record by which that key is found.
        if case .pending? = store.masterKey.fallback, let notice = store.masterKey.fallbackNotice {
            throw StartError(notice, .cannotCreate)
        }
        return store
    }

    package func run() throws -> Result {
        defer { lock.release() }
        do {
            for step in steps { try step() }
        } catch let error as DatabaseError {
            throw StartError(cannotWrite: "the database", error, at: directory.databaseFile)
        }
        try store.pool.close()
        return Result(newKey: newPlace, oldKeyFile: oldFile, key: newKey)
    }

    /// Beside the key file, unless the old key had none, or could not be moved.
    private var oldFile: String {
        let kept = replacement.oldFile(for: file)
        return Path.isTaken(kept) ? kept : "\(directory.masterKeyFile).old-\(replacement.tag)"
    }

    /// Writes the same master key under another passphrase; nothing is encrypted again.
    ///
    /// - Returns: the file.
    package static func rewrap(
        _ directory: DataDirectory, from source: MasterKeySource, to new: () throws -> NewMasterKey
    ) throws -> String {
        try directory.checkModes()
        let lock = try directory.lock()
        defer { lock.release() }
        let store = try MasterKeyRotation.open(directory, source)
        defer { try? store.pool.close() }
        guard case .file(let file, true) = store.masterKey.place else {
            throw StartError(
                "\(store.masterKey.name) has no passphrase; to replace it with a protected key, "
                    + "run kmsd rotate-master-key --new-master-key passphrase",
                .usage)
        }
        guard let text = try new().text(of: store.masterKey.key, in: try ProcessContext.get()) else { return file }
        // The saved copy needs the old passphrase, which is soon forgotten.
        try TestedMasterKey(in: directory).forget()
        let replacement = try KeyReplacement(of: store.masterKey.key, in: directory)
        do {
            try replacement.begin(text, for: file, in: directory, store.pool)
        } catch let error as DatabaseError {
            throw StartError(cannotWrite: "the database", error, at: directory.databaseFile)
        }
        try replacement.install(at: file, keepingOld: false)
        return file
    }

    package func close() throws { try store.pool.close() }

    /// The new key is on the disk before anything depends on it.
    private func writeSuccessor() throws { try replacement.begin(newText, for: file, in: directory, store.pool) }

    private func reseal() throws {
        try store.pool.write { db in
            let keys = try Self.reseal(store.keys, under: newKey, earlierKeys: [], in: db)
            try keys.chain.append([Self.event], in: db)
        }
        try BackupKey(newKey).save(in: directory)
    }

    static var event: AuditEvent { AuditEvent(system: "The master key was replaced") }

    /// Works on the data of each release that has authenticated its backups, and keeps its format.
    ///
    /// - Parameter earlierKeys: those before the present one.
    /// - Returns: the keys that the database has afterwards.
    static func reseal(_ keys: StoreKeys, under key: MasterKey, earlierKeys: [MasterKey], in db: Database) throws
        -> StoreKeys
    {
        let context = keys.engine.context
        let new = try CryptoEngine(masterKey: key, in: context)
        for place in SealedPlace.all { try place.reseal(from: keys.engine, to: new, in: db) }
        let earlier = try earlierKeys.map { try CryptoEngine(masterKey: $0, in: context) }
        try keys.revocations.reseal(by: new, from: [keys.engine] + earlier, in: db)
        try StoreKeys.writeIDs(of: key, in: db)
        return try StoreKeys.open(new, in: db)
    }

    private func encryptOldKey() throws {
        do {
            try RetiredKeys(of: directory).store(store.masterKey.key, under: newKey, as: oldFile)
            RetiredKeys(of: directory).encryptLeftovers(under: newKey) { _ in }
        } catch let error as StartError {
            throw StartError("the database now needs the new master key, but: \(error)", error.cause)
        }
    }

    private func replaceFile() throws {
        if newText != nil {
            do {
                try replacement.install(at: file, keepingOld: true)
            } catch let error as StartError {
                throw StartError("the database now needs the new master key, but: \(error)", error.cause)
            }
        } else if case .file = store.masterKey.place {
            // The rotation is complete even if the old key cannot be moved.
            try? replacement.retire(file)
        }
    }

    /// What was sealed under the old key is in no file any more. A verification at the same time may keep the log from
    /// being emptied now; the rotation is done all the same, and the next start empties it.
    private func emptyLog() {
        try? store.pool.writeWithoutTransaction { db in _ = try db.checkpoint(.truncate) }
    }
}
