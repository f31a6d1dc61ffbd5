// SPDX-License-Identifier: Apache-2.0
internal import GRDB
internal import KMSStore
internal import KMSSupport

/// The master keys of a restore: the one that opens the backup, and the latest one, which the restored KMS gets.
struct RestoreKeys {
    /// The operator's key does not open the backup.
    struct Refusal: Error {
        let reason: StartError
    }

    let ofBackup: MasterKey
    let latest: MasterKey
    /// All that are known before the latest one.
    let earlier: [MasterKey]
    /// The content of the latest key's file; nil if the key is in a variable.
    private let text: Secret?

    static func require(_ source: MasterKeySource, for directory: DataDirectory) throws(StartError) {
        guard source.file == nil, source.variable == nil, !KeyFolder(of: directory).files.contains(where: Path.isTaken)
        else { return }
        throw StartError(
            "a backup does not contain the master key; specify it with --master-key-file FILE or in KMSD_MASTER_KEY",
            .noInput)
    }

    /// - Parameter isTest: only the operator's key is used.
    init(of backup: String, _ db: Database, from source: MasterKeySource, for directory: DataDirectory, isTest: Bool)
        throws
    {
        let search = Search(directory: directory, backup: backup, keyFile: source.file)
        let id = try DataStore.masterKeyID(in: db)
        let given: (key: FoundMasterKey, text: Secret?)
        let known: [MasterKey]
        do {
            given = try Self.read(source) { try search.ownFile(for: id) }
            known = try search.predecessors(of: given.key.key) + (source.file.map(RetiredKeys.savedCopies) ?? [])
            let fitting = try ([given.key.key] + known).first {
                try StoreKeys.check(CryptoEngine(masterKey: $0, in: ProcessContext.get()), in: db) != .foreign
            }
            guard let fitting else { throw directory.wrongMasterKey(given.key.place) }
            ofBackup = fitting
        } catch let error as StartError where isTest && [.data, .configuration].contains(error.cause) {
            throw Refusal(reason: error)
        }
        // A later rotation has revoked the given key.
        guard !isTest, let own = try search.successor(of: given.key.key.id(in: ProcessContext.get())) else {
            latest = given.key.key
            earlier = known
            text = given.text
            return
        }
        latest = own.key
        earlier = own.predecessors + known
        text = try MasterKeyFile.content(own.file)
    }

    private static func read(_ source: MasterKeySource, ownFile: () throws -> String) throws -> (
        FoundMasterKey, Secret?
    ) {
        if let inVariable = try source.keyInVariable() { return (inVariable, nil) }
        let file = try source.file ?? ownFile()
        guard let text = try source.content(of: file) else {
            throw StartError("\(Redaction.path(file)) does not exist; specify your copy of the master key", .noInput)
        }
        return (try MasterKeyFile(text, of: file).unlock(file, source, ProcessContext.get()), text)
    }

    var hasFile: Bool { text != nil }
    var isRotated: Bool { !ofBackup.text.equals(latest.text) }

    /// Stores the latest key for a data directory.
    ///
    /// - Returns: its file; nil if the key is in a variable.
    func install(for directory: DataDirectory) throws -> String? { try text.map(KeyFolder(of: directory).store) }

    /// Looks among the keys of the machine.
    private struct Search {
        let directory: DataDirectory
        private let folders: [String]

        init(directory: DataDirectory, backup: String, keyFile: String?) {
            self.directory = directory
            let own = directory.backups
            let responds = (try? own.withTimeout { try GivenFile.names(inFolder: own.path) }) != nil
            folders = [backup, keyFile].compactMap { $0.map(Path.parent) } + (responds ? [own.path] : [])
        }

        func predecessors(of key: MasterKey) throws -> [MasterKey] {
            try RetiredKeys(of: directory).predecessors(of: key, in: folders)
        }

        /// The machine's key without a passphrase that has replaced the one with this ID.
        func successor(of id: String?) throws -> (file: String, key: MasterKey, predecessors: [MasterKey])? {
            for file in KeyFolder(of: directory).files {
                guard case .plain(let key, _)? = try? MasterKeyFile.read(file) else { continue }
                let earlier = try predecessors(of: key)
                if try earlier.contains(where: { try $0.id(in: ProcessContext.get()) == id }) {
                    return (file, key, earlier)
                }
            }
            return nil
        }

        /// The file that most likely opens a backup whose key has this ID.
        func ownFile(for id: String?) throws -> String {
            let folder = KeyFolder(of: directory)
            let files = folder.files.filter(Path.isTaken)
            if let same = files.first(where: { KeyFolder.id(ofFile: $0) == id }) { return same }
            if let later = try successor(of: id) { return later.file }
            guard Path.isTaken(directory.databaseFile),
                let live = try? KMSDatabase.openWithoutTrace(directory.databaseFile)
            else { return files.first ?? folder.defaultFile }
            defer { try? live.close() }
            return (try? live.read(folder.file)) ?? folder.defaultFile
        }
    }
}
