// SPDX-License-Identifier: Apache-2.0
internal import GRDB
internal import Glibc
internal import KMSStore
internal import KMSSupport

/// Replaces a copy of a database by a new file with each row that can still be read. That ends all damage to its
/// pages, indexes and schema. The verification then finds the rows that are missing.
enum DatabaseRebuild {
    /// A trigger fills the first one, and the migrations the second.
    private static var derivedTables: [String] { ["sobject_metadata", "grdb_migrations"] }

    static func run(in directory: DataDirectory) throws {
        let path = directory.databaseFile + "-rebuilt"
        try directory.write(Secret(""), to: path, mode: 0o600)
        var configuration = Configuration()
        configuration.foreignKeysEnabled = false
        let old = try DatabaseQueue(path: directory.databaseFile, configuration: configuration)
        let new = try DatabaseQueue(path: path, configuration: configuration)
        try new.writeWithoutTransaction { db in
            try db.execute(sql: "PRAGMA journal_mode = MEMORY; PRAGMA application_id = \(KMSDatabase.applicationID)")
            try KMSDatabase.makeShrinkable(db)
        }
        if let last = try old.read(Migrations.all.completedMigrations).last {
            try Migrations.all.migrate(new, upTo: last)
        }
        try new.write { db in
            for table in try String.fetchAll(db, sql: "SELECT name FROM sqlite_master WHERE type = 'table'")
            where !derivedTables.contains(table) {
                try copy(table, from: old, to: db)
            }
        }
        try old.close()
        try new.close()
        guard rename(path, directory.databaseFile) == 0 else { throw StartError(cannot: "rename \(path)", errno) }
    }

    /// A damaged page ends a scan, so the second scan comes from the other side.
    private static func copy(_ table: String, from old: DatabaseQueue, to db: Database) throws {
        let key = try db.primaryKey(table)
        let hasRowID = try Bool.fetchOne(db, sql: "SELECT NOT wr FROM pragma_table_list(?)", arguments: [table]) == true
        let extra = hasRowID && key.rowIDColumn == nil ? ["rowid"] : []
        let columns = try (extra + db.columns(in: table).map { "\"\($0.name)\"" }).joined(separator: ", ")
        let marks = databaseQuestionMarks(count: try extra.count + db.columns(in: table).count)
        let insert = try db.makeStatement(sql: "INSERT INTO \"\(table)\" (\(columns)) VALUES (\(marks))")
        for direction in ["ASC", "DESC"] {
            let order = (hasRowID ? ["rowid"] : key.columns).map { "\($0) \(direction)" }.joined(separator: ", ")
            let isComplete = try skippingDamage {
                try old.unsafeRead { source in
                    let rows = try Row.fetchCursor(source, sql: "SELECT \(columns) FROM \"\(table)\" ORDER BY \(order)")
                    while let row = try rows.next() {
                        try skippingDamage { try insert.execute(arguments: StatementArguments(row.databaseValues)) }
                    }
                }
            }
            if isComplete { return }
        }
    }

    /// Returns false if `body` has met damaged data. A full disk is still an error.
    @discardableResult
    private static func skippingDamage(_ body: () throws -> Void) throws -> Bool {
        do {
            try body()
            return true
        } catch let error as DatabaseError where error.cause == .data || error.resultCode == .SQLITE_MISMATCH {
            return false
        }
    }
}
