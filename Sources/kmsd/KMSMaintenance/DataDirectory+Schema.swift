internal import GRDB
internal import KMSStore

extension DataDirectory {
    /// Opens the database for a command that writes beside a running server, which must not find its schema migrated.
    func openWithoutMigrating() throws -> DatabasePool {
        guard try KMSDatabase.openForReading(databaseFile).read(Migrations.all.hasCompletedMigrations) else {
            throw StartError("\(path) was last written by an older kmsd; start this version of kmsd serve on it first")
        }
        return try KMSDatabase.open(databaseFile, migrates: false)
    }

    /// Lets such a command change authenticated rows. It must not authenticate an edit.
    func beginChange(with keys: StoreKeys, in db: Database) throws {
        guard try StoreKeys.check(keys.engine, in: db) == .whole else {
            throw StartError("\(path) was last written by an older kmsd; start this version of kmsd serve on it first")
        }
        try keys.rows.addFunctions(to: db)
        try keys.rows.refuseEdits(in: db)
        try keys.authenticateWrites(in: db)
    }
}
