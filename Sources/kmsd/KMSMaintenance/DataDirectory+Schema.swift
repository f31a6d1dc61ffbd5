internal import GRDB
internal import KMSStore

extension DataDirectory {
    /// Opens the database for a command that writes beside a running server, which must not find its schema migrated.
    func openWithoutMigrating() throws -> DatabasePool {
        let isSupported = try KMSDatabase.openForReading(databaseFile).read { db in
            try Migrations.all.appliedIdentifiers(db).contains(Migrations.secondRelease)
        }
        guard isSupported else {
            throw StartError("\(path) was last written by an older kmsd; start this version of kmsd serve on it first")
        }
        return try KMSDatabase.open(databaseFile, migrates: false)
    }
}
