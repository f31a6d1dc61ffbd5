internal import GRDB
package import KMSModel
package import KMSStore

/// `kmsd allow-export`: adds EXPORT to keys for a day, which the REST API refuses to do, or removes it earlier.
///
/// It is one transaction, and needs no message to a running server: the server reads a key from the database for each
/// export, and continues the audit chain from any authentic head. It needs no approval, because the master key decrypts
/// all keys anyway.
///
/// The server's writes wait for the transaction, as do signatures with `audit.flush`, and they fail after 5 seconds.
package struct ExportChange: Sendable {
    package var directory: DataDirectory
    package var masterKey: MasterKeySource
    /// Names or IDs of groups.
    package var groups: [String] = []
    /// Names or IDs of keys.
    package var keys: [String] = []
    /// Whether to remove EXPORT from the selected keys that got it from this command.
    package var isUndo = false
    /// Whether to select every key that has EXPORT from this command.
    package var selectsAll = false
    /// When the selected keys lose EXPORT again.
    package var end: Timestamp = Timestamp(seconds: Timestamp.now.seconds + 86_400)

    package init(in directory: DataDirectory, masterKey: MasterKeySource) {
        self.directory = directory
        self.masterKey = masterKey
    }

    package struct Result: Sendable {
        package var changed: [ExportStore.Key] = []
        package var unchanged: [ExportStore.Key] = []
        /// Whether a selected key has EXPORT until `end`.
        package var hasEnd: Bool = false
        /// The keys outside the selection that have EXPORT from this command.
        package var stillOpen: [ExportStore.Key] = []
        /// The apps with permission to export any of these keys that now has EXPORT.
        package var apps: [AppRecord] = []
    }

    package func run() throws -> Result {
        try directory.checkModes()
        let found = try DataStore.masterKey(of: directory, from: masterKey)
        let pool = try directory.openWithoutMigrating()
        defer { try? pool.close() }
        do {
            return try pool.write { db in
                // The directory is not locked, so the master key may have been rotated since the first check.
                let keys = try StoreKeys.open(try DataStore.engine(directory, found, in: db), in: db)
                try directory.beginChange(with: keys, in: db)
                defer { _ = try? keys.revocations.record(in: db) }
                return try apply(to: try selection(in: db), keys.chain, in: db)
            }
        } catch let error as DatabaseError {
            throw StartError(cannotWrite: "the database", error, at: directory.databaseFile)
        } catch let error as KMSError {
            throw StartError(error.message, .data)
        }
    }

    private func apply(to selection: [ExportStore.Key], _ chain: AuditChain, in db: Database) throws -> Result {
        var allowed = try AllowedExports(in: db)
        var result = Result()
        var events: [AuditEvent] = []
        for key in selection {
            let isAllowed: Bool = key.isExportable && allowed.ends.keys.contains(key.kid)
            switch (isUndo, isAllowed) {
            case (true, true):
                try ExportStore.setExportable(false, key, in: db)
                allowed.ends.removeValue(forKey: key.kid)
                events.append(key.event("--undo removed EXPORT from", isOpening: false))
                result.changed.append(key)
            case (false, true):
                allowed.ends[key.kid] = end
                events.append(key.event("renewed EXPORT of", isOpening: true))
                result.unchanged.append(key)
            case (false, false) where !key.isExportable:
                try ExportStore.setExportable(true, key, in: db)
                allowed.ends[key.kid] = end
                events.append(key.event("added EXPORT to", isOpening: true))
                result.changed.append(key)
            case (_, false): result.unchanged.append(key)
            }
        }
        if !events.isEmpty {
            try allowed.store(in: db)
            try chain.append(events, in: db)
            result.hasEnd = !isUndo
        }
        let selected = Set(selection.map(\.kid))
        result.stillOpen = try ExportStore.stillAllowed(in: db).filter { !selected.contains($0.kid) }
        let exportable = (isUndo ? result.unchanged.filter(\.isExportable) : selection) + result.stillOpen
        result.apps = try ExportStore.exportingApps(of: exportable, allowed, in: db)
        return result
    }

    /// The selected keys, each once.
    private func selection(in db: Database) throws -> [ExportStore.Key] {
        if selectsAll { return try ExportStore.stillAllowed(in: db) }
        let ofGroups = try groups.flatMap { try find(.group, $0, in: db) }
        let named = try keys.flatMap { try find(.key, $0, in: db) }
        var seen: Set<String> = []
        return (ofGroups + named).filter { seen.insert($0.kid).inserted }
    }

    private func find(_ scope: ExportStore.Scope, _ name: String, in db: Database) throws -> [ExportStore.Key] {
        let ids = try ExportStore.ids(of: scope, named: name, in: db)
        let subject = "\(scope.rawValue) \(name.quoted)"
        guard let id = ids.first else { throw StartError("there is no \(subject); nothing was changed", .noInput) }
        guard ids.count == 1 else {
            throw StartError(
                "several accounts have a \(subject); nothing was changed. Specify one by its ID: "
                    + ids.joined(separator: ", "), .usage)
        }
        let found = try ExportStore.keys(of: scope, id: id, in: db)
        guard scope == .group || !found.isEmpty else {
            throw StartError("\(name.quoted) has no private or secret key material; nothing was changed", .usage)
        }
        return found
    }
}
