internal import GRDB
internal import KMSStore

extension DataDirectory {
    /// The check of commands that write beside a running server, which must not find its schema migrated.
    func refuseOlderSchema() throws {
        let isCurrent = try KMSDatabase.openForReading(databaseFile).read { db in
            try Migrations.all.hasCompletedMigrations(db)
        }
        guard isCurrent else {
            throw StartError("\(path) was last written by an older kmsd; start this version of kmsd serve on it first")
        }
    }
}
