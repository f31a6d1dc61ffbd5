internal import FoundationEssentials
package import GRDB
internal import GRDBSQLite
internal import KMSSupport

/// The one SQLite file. WAL with synchronous=FULL: what was answered survives `kill -9` and a power cut.
package enum KMSDatabase {
    /// "kmsd" in SQLite's header: what `file` and a restore look at.
    package static var applicationID: Int32 { 0x6B6D_7364 }
    /// In bytes. The write-ahead log is checkpointed when it has 4 MB.
    private static var logLimit: Int { 16_777_216 }
    /// Seconds that a writer waits for another one.
    package static var patience: Int { 5 }

    /// The tables are STRICT. An older SQLite would report them as damaged.
    package static func requireSupportedSQLite() throws(StartError) {
        guard sqlite3_libversion_number() < 3_037_000 else { return }
        let version = String(cString: sqlite3_libversion())
        throw StartError("this system has SQLite \(version), but kmsd needs 3.37; run kmsd on a newer system")
    }

    /// Opens the database to work with it, and brings it up to date.
    ///
    /// - Parameter tell: called with what it is about to do when that takes more than a moment.
    package static func open(
        _ path: String, migrates: Bool = true, rows: RowMACs? = nil, tell: (String) -> Void = { _ in }
    ) throws -> DatabasePool {
        try describingFailure(path, StartError.damageRemedy) {
            let pool = try DatabasePool(path: path, configuration: configuration(rows))
            // GRDB lowers this to NORMAL when it switches WAL on, so it is set on the one writing connection afterwards.
            try pool.writeWithoutTransaction { db in try db.execute(sql: "PRAGMA synchronous = FULL") }
            let work = try pool.read { db in
                try refuseNewer(db, path)
                return try Migrations.longWork(in: db)
            }
            guard migrates else { return pool }
            if let work { tell(work) }
            try Migrations.all.migrate(pool)
            return pool
        }
    }

    /// Opens it to look at it, also beside a server that works with it.
    ///
    /// - Parameter remedy: what to do when it is damaged.
    package static func openForReading(
        _ path: String, remedy: String = "restore it from a backup", rows: RowMACs? = nil
    ) throws -> DatabaseQueue {
        try queue(path, isReadOnly: true, remedy, rows)
    }

    /// Opens it to read, and leaves the directory as it was once the caller closes the connection.
    ///
    /// SQLite creates the write-ahead log and its index for a reader too, but only a connection that could write removes
    /// them. Such a connection would also merge a log that is already there, so it is used only if there is none.
    package static func openWithoutTrace(_ path: String) throws -> DatabaseQueue {
        let hasLog = Path.isTaken(Path.target(of: path) + "-wal")
        return try queue(path, isReadOnly: hasLog || !Path.isTaken(path), "restore it from a backup")
    }

    /// Runs one transaction on a connection of `openWithoutTrace`.
    package static func read<Value>(_ directory: DataDirectory, _ body: (Database) throws -> Value) throws -> Value {
        let database = try openWithoutTrace(directory.databaseFile)
        defer { try? database.close() }
        return try database.read(body)
    }

    private static func queue(
        _ path: String, isReadOnly: Bool, _ remedy: String, _ rows: RowMACs? = nil
    ) throws -> DatabaseQueue {
        try describingFailure(path, remedy) {
            var configuration = configuration(rows)
            configuration.readonly = isReadOnly
            let queue = try DatabaseQueue(path: path, configuration: configuration)
            try queue.read { db in try refuseNewer(db, path) }
            return queue
        }
    }

    /// Further connections that read, beside those of `open`. Whoever uses these waits for nobody else.
    package static func readers(_ path: String, most: Int, rows: RowMACs? = nil) throws -> DatabasePool {
        try describingFailure(path, StartError.damageRemedy) {
            var configuration = configuration(rows)
            configuration.readonly = true
            configuration.maximumReaderCount = most
            return try DatabasePool(path: path, configuration: configuration)
        }
    }

    /// - Parameter rows: without it, a connection cannot load a key, an app or a user.
    private static func configuration(_ rows: RowMACs?) -> Configuration {
        var configuration = Configuration()
        configuration.foreignKeysEnabled = true
        configuration.busyMode = .timeout(Double(patience))
        configuration.maximumReaderCount = 4
        configuration.label = "kmsd"
        configuration.prepareDatabase { db in
            db.add(function: ContainedText.function)
            try rows?.addFunctions(to: db)
            // Deleted rows held sealed key material: overwrite them.
            try db.execute(sql: "PRAGMA secure_delete = ON")
            // A long reading, a backup for example, lets the write-ahead log grow. Afterwards it shrinks to this again.
            try db.execute(sql: "PRAGMA journal_size_limit = \(logLimit)")
        }
        return configuration
    }

    private static func refuseNewer(_ db: Database, _ path: String) throws {
        guard try Migrations.all.hasBeenSuperseded(db) else { return }
        throw StartError("the database \(path) was written by a newer kmsd; start that version")
    }

    private static func describingFailure<Value>(
        _ path: String, _ remedy: String, _ body: () throws -> Value
    ) throws -> Value {
        do {
            return try body()
        } catch let error as DatabaseError {
            let remedy = error.cause == .data ? "; " + remedy : ""
            throw StartError("cannot open the database \(path): \(error.reason)\(remedy)", error.cause)
        }
    }

    /// Lets a database give free pages back to the disk (`AuditArchiver.release`). SQLite wants to know that before there is
    /// anything in it, and writes one that has something anew.
    package static func makeShrinkable(_ db: Database) throws {
        guard try Int.fetchOne(db, sql: "PRAGMA auto_vacuum") != 2 else { return }
        try db.execute(sql: "PRAGMA auto_vacuum = INCREMENTAL; VACUUM")
    }

    /// Changes how long this connection waits for others.
    package static func setPatience(_ seconds: Int, _ db: Database) throws {
        _ = try Row.fetchAll(db, sql: "PRAGMA busy_timeout = \(seconds * 1_000)")
    }

    /// Runs a transaction whose commit reaches the operating system but not necessarily the disk.
    package static func withoutFlush(_ db: Database, _ body: () throws -> Void) throws {
        try db.cachedStatement(sql: "PRAGMA synchronous = NORMAL").execute()
        defer {
            // Cannot fail outside a transaction; were it to, the next flushing write would be the weaker one.
            try? db.cachedStatement(sql: "PRAGMA synchronous = FULL").execute()
        }
        try body()
    }
}

extension DatabaseError {
    /// SQLite's words, without the statement. A copy of a database that fails leaves none but those for success.
    package var reason: String {
        guard let message, message != DatabaseError(resultCode: .SQLITE_OK).message else { return "\(resultCode)" }
        return message
    }

    /// The exit code of a command that fails with it.
    package var cause: StartError.Cause {
        switch resultCode {
        case .SQLITE_CORRUPT, .SQLITE_NOTADB, .SQLITE_CONSTRAINT, .SQLITE_ERROR: .data
        case .SQLITE_FULL, .SQLITE_IOERR: .inputOutput
        case .SQLITE_READONLY, .SQLITE_PERM, .SQLITE_AUTH, .SQLITE_CANTOPEN: .permission
        case .SQLITE_BUSY, .SQLITE_LOCKED: .unavailable
        default: .software
        }
    }
}

extension StartError {
    /// SQLite could not write a file. A full disk is named by the place where it is mounted.
    package init(cannotWrite what: String, _ error: DatabaseError, at path: String) {
        guard error.resultCode == .SQLITE_FULL else {
            self.init("cannot write \(what): \(error.reason)", error.cause)
            return
        }
        self.init(
            "cannot write \(what): the disk that is mounted at \(FileCheck.mountPoint(of: path)) is full; "
                + "free up disk space",
            error.cause)
    }
}
