package import GRDB
internal import KMSSupport
internal import OpenSSLCrypto

/// The keys of a data directory: the one that seals, and those of the audit log and of transient keys. The latter two are
/// random and sealed in the database, so that they outlive a master key.
package struct StoreKeys: Sendable {
    package let engine: CryptoEngine
    package let chain: AuditChain
    package let transientKeys: TransientKeys
    package let serviceCredentials: ServiceCredentials
    package let rows: RowMACs
    package let revocations: Revocations

    /// What the sealed check says. Without the master key, a database cannot be given the text of an earlier version.
    private static var text: Secret { Secret("kmsd 4") }
    private static var textWithoutRowMACs: Secret { Secret("kmsd 3") }
    private static var textWithoutBackupKey: Secret { Secret("kmsd 2") }

    private init(_ engine: CryptoEngine, auditKey: Secret, transientKey: Secret) throws {
        self.engine = engine
        chain = try AuditChain(key: auditKey, in: engine.context)
        transientKeys = try TransientKeys(key: transientKey, in: engine.context)
        serviceCredentials = try ServiceCredentials(key: transientKey, engine)
        rows = try RowMACs(key: auditKey, in: engine.context)
        revocations = try Revocations(key: auditKey, in: engine.context)
    }

    /// Writes the keys of a new data directory, whose connection then authenticates what it writes.
    package static func make(_ masterKey: MasterKey, in db: Database) throws -> StoreKeys {
        let context = try ProcessContext.get()
        let keys = try write(
            masterKey, auditKey: Secret(Random.bytes(32, in: context)),
            transientKey: Secret(Random.bytes(32, in: context)), in: db)
        try keys.rows.addFunctions(to: db)
        try keys.rows.adoptRows(in: db)
        try keys.authenticateWrites(in: db)
        return keys
    }

    /// Makes a connection that has the functions of `RowMACs` keep the MACs, and note revocations.
    package func authenticateWrites(in db: Database) throws {
        try rows.addTriggers(to: db)
        try Revocations.addTriggers(to: db)
    }

    /// The MACs' keys, also for a database that `upgrade` has not seen yet.
    package static func rowMACs(_ masterKey: MasterKey, in db: Database) throws -> RowMACs {
        try open(CryptoEngine(masterKey: masterKey, in: ProcessContext.get()), in: db).rows
    }

    /// Gives a database that an older kmsd wrote what it lacks. The keys stay those that it has used.
    ///
    /// - Returns: whether there was something to do.
    package static func upgrade(_ masterKey: MasterKey, in db: Database) throws -> Bool {
        let context = try ProcessContext.get()
        let engine = try CryptoEngine(masterKey: masterKey, in: context)
        switch try check(engine, in: db) {
        case .whole, .foreign: return false
        case .withoutRowMACs, .withoutBackupKey: try writeCheck(masterKey, engine, in: db)
        }
        try open(engine, in: db).rows.adoptRows(in: db)
        return true
    }

    private static func write(
        _ masterKey: MasterKey, auditKey: Secret, transientKey: Secret, in db: Database
    ) throws -> StoreKeys {
        let engine = try CryptoEngine(masterKey: masterKey, in: try ProcessContext.get())
        try writeCheck(masterKey, engine, in: db)
        try SettingStore.set(.auditKey, try engine.seal(auditKey, as: .auditKey), in: db)
        try SettingStore.set(.transientKey, try engine.seal(transientKey, as: .transientKey), in: db)
        let keys = try StoreKeys(engine, auditKey: auditKey, transientKey: transientKey)
        try keys.chain.makeHead(in: db)
        return keys
    }

    /// Says whose database this is.
    private static func writeCheck(_ masterKey: MasterKey, _ engine: CryptoEngine, in db: Database) throws {
        try SettingStore.set(.masterKeyCheck, try engine.seal(text, as: .masterKeyCheck), in: db)
        try writeIDs(of: masterKey, in: db)
    }

    package static func writeIDs(of masterKey: MasterKey, in db: Database) throws {
        try SettingStore.set(.masterKeyID, Array(try masterKey.id(in: ProcessContext.get()).utf8), in: db)
        try SettingStore.set(.backupKeyID, try BackupKey(masterKey).id(), in: db)
    }

    package enum Check: Sendable {
        case whole
        /// Written by a kmsd that did not authenticate its rows.
        case withoutRowMACs
        /// Written by a kmsd that did not authenticate its backups.
        case withoutBackupKey
        /// Another master key's.
        case foreign
    }

    package static func check(_ engine: CryptoEngine, in db: Database) throws -> Check {
        guard let box = try SettingStore.value(.masterKeyCheck, in: db),
            let text = try? engine.open(box, as: .masterKeyCheck)
        else { return .foreign }
        if text.equals(self.text) { return .whole }
        if text.equals(textWithoutRowMACs) { return .withoutRowMACs }
        return text.equals(textWithoutBackupKey) ? .withoutBackupKey : .foreign
    }

    /// - Throws: `StartError` when one of them is missing or does not open.
    package static func open(_ engine: CryptoEngine, in db: Database) throws -> StoreKeys {
        func key(_ name: SettingStore.Name, _ sealed: CryptoEngine.Sealed) throws -> Secret {
            guard let box = try SettingStore.value(name, in: db), let key = try? engine.open(box, as: sealed) else {
                throw StartError(
                    "the setting \(name.rawValue) of the database was modified outside kmsd; restore it from a backup",
                    .data)
            }
            return key
        }
        return try StoreKeys(
            engine, auditKey: key(.auditKey, .auditKey), transientKey: key(.transientKey, .transientKey))
    }
}
