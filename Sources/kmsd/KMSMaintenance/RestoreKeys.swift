// SPDX-License-Identifier: Apache-2.0
internal import GRDB
internal import KMSStore
internal import KMSSupport

/// The master keys of a restore: the one that opens the backup, and the latest one, which the restored KMS gets.
struct RestoreKeys {
    let ofBackup: MasterKey
    let latest: FoundMasterKey
    /// All that are known before the latest one.
    let earlier: [MasterKey]

    /// The file that the operator has named, or else the machine's own; nil for a variable.
    static func file(of source: MasterKeySource, for directory: DataDirectory) throws(StartError) -> String? {
        if source.file != nil || source.variable != nil { return source.file }
        guard let own = ownFile(of: directory) else {
            throw StartError(
                "a backup does not contain the master key; specify it with --master-key-file FILE or in KMSD_MASTER_KEY",
                .noInput)
        }
        return own
    }

    private static func ownFile(of directory: DataDirectory) -> String? {
        [Path.target(of: directory.masterKeyFile), KeyFolder(of: directory).defaultFile].first(where: Path.isTaken)
    }

    /// - Parameter isTest: only the operator's key counts.
    init(of backup: String, _ db: Database, from source: MasterKeySource, for directory: DataDirectory, isTest: Bool)
        throws
    {
        let context = try ProcessContext.get()
        let file = try Self.file(of: source, for: directory)
        let given: FoundMasterKey
        if let inVariable = try source.keyInVariable() {
            given = inVariable
        } else if let file, let content = try MasterKeyFile.read(file) {
            given = try content.unlock(file, source, context)
        } else {
            throw StartError(
                "\(Redaction.path(file ?? "")) does not exist; specify your copy of the master key", .noInput)
        }
        let folders = [backup, file].compactMap { $0.map(Path.parent) }
        let retired = RetiredKeys(of: directory)
        let known = try retired.predecessors(of: given.key, in: folders) + (file.map(RetiredKeys.savedCopies) ?? [])
        let fitting = try ([given.key] + known).first {
            try StoreKeys.check(CryptoEngine(masterKey: $0, in: context), in: db) != .foreign
        }
        guard let fitting else { throw directory.wrongMasterKey(given.place) }
        ofBackup = fitting
        // A later rotation has revoked the given key.
        guard !isTest, let own = Self.ownFile(of: directory), case .plain(let key, _)? = try? MasterKeyFile.read(own),
            case let ofOwn = try retired.predecessors(of: key, in: folders),
            ofOwn.contains(where: { $0.text.equals(given.key.text) })
        else {
            (latest, earlier) = (given, known)
            return
        }
        (latest, earlier) = (FoundMasterKey(key: key, place: .file(own, isWrapped: false)), ofOwn + known)
    }

    var isRotated: Bool { !ofBackup.text.equals(latest.key.text) }

    /// Stores the latest key for a data directory.
    ///
    /// - Returns: the file that `master.key` must lead to; nil if the key is in a variable.
    func install(for directory: DataDirectory) throws -> String? {
        guard case .file(let path, _) = latest.place, let text = try MasterKeyFile.content(path) else { return nil }
        let linked = Path.resolved(directory.masterKeyFile)
        if let linked, linked == Path.resolved(path), Path.parent(of: linked) != Path.resolved(directory.path) {
            return linked
        }
        return try KeyFolder(of: directory).store(text)
    }
}
