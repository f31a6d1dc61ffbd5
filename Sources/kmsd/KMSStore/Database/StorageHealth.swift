package import GRDB
internal import KMSSupport
package import Logging

/// Whether the database can be written and read, for GET /sys/v1/health and the log.
///
/// An outage is logged when it begins and when it is over, and not with each request that it hits. One fault of a disk can
/// show in several ways by turns, so each further way is logged once in an outage.
package final class StorageHealth: Sendable {
    private struct Outage: Sendable {
        var answer: KMSError
        var last: ContinuousClock.Instant
        /// The messages of all its answers.
        var reasons: Set<String>
    }

    /// On a full disk small writes still succeed now and then. An outage is over when none failed for so long.
    private static var quiet: Duration { .seconds(5) }

    private let outage = Locked<Outage?>(nil)
    private let room: DiskRoom
    private let logger: Logger

    package init(room: DiskRoom, logger: Logger) {
        self.room = room
        self.logger = logger
    }

    /// What fails, in the words for clients; nil when nothing does.
    package var lastFailure: KMSError? { outage.withLock { $0?.answer } }

    /// Performs a write and remembers how it went.
    ///
    /// - Throws: `KMSError` 503 or 507 in place of an error of the database that lies outside kmsd.
    package func observing<Value: Sendable>(
        isolation: isolated (any Actor)? = #isolation, _ write: () async throws -> Value
    ) async throws -> Value {
        do {
            let value = try await write()
            succeeded()
            return value
        } catch {
            throw noted(error)
        }
    }

    /// The same for a write that nothing waits for.
    package func observing<Value>(_ write: () throws -> Value) throws -> Value {
        do {
            let value = try write()
            succeeded()
            return value
        } catch {
            throw noted(error)
        }
    }

    /// Before a write that is not for people who log in.
    ///
    /// - Throws: `KMSError` 507 when the disk has no room for it.
    package func checkRoom() throws(KMSError) {
        guard !room.isShort else { throw .diskFull }
    }

    /// Looks at the disk.
    ///
    /// - Parameter freeInDatabase: see `DiskRoom.look`.
    package func look(freeInDatabase: Int) {
        let isWritable = room.look(freeInDatabase: freeInDatabase)
        if !isWritable { failed(.readOnly, "the file system is mounted read-only") }
        if room.isShort { failed(.diskFull, "the remaining disk space is reserved for user logins") }
    }

    /// The write that was made to see whether writing works again did work.
    package func recovered() {
        guard !room.isShort else { return }
        let isNews = outage.withLock { outage in
            defer { outage = nil }
            return outage != nil
        }
        if isNews { logger.notice("storage works again") }
    }

    /// Something could not be written or read.
    ///
    /// - Parameter detail: for the log.
    package func failed(_ answer: KMSError, _ detail: String) {
        if answer == .diskFull { room.ranOut() }
        let known = outage.withLock { outage in
            let known = outage?.reasons ?? []
            outage = Outage(answer: answer, last: .now, reasons: known.union([answer.message]))
            return known
        }
        guard !known.contains(answer.message) else { return }
        var metadata: Logger.Metadata = ["reason": "\(answer.message)", "error": "\(detail)"]
        if answer == .diskFull { metadata["remedy"] = "free up disk space, or run kmsd archive-log" }
        guard known.isEmpty else { return logger.warning("storage has an additional error", metadata: metadata) }
        logger.error(
            "storage failure; writes and audited operations, including signing, are rejected until it recovers",
            metadata: metadata)
    }

    private func succeeded() {
        let isOver = outage.withLock { outage in outage.map { .now - $0.last >= StorageHealth.quiet } ?? false }
        if isOver { recovered() }
    }

    private func noted(_ error: any Error) -> any Error {
        guard let error = error as? DatabaseError, let answer = KMSError(storage: error) else { return error }
        failed(answer, "\(error)")
        return answer
    }
}

extension KMSError {
    /// The answer to a failure of the database that lies outside kmsd; nil for one that is a mistake in kmsd.
    package init?(storage error: DatabaseError) {
        switch error.resultCode {
        case .SQLITE_FULL:
            self = .diskFull
        // The index of the write-ahead log could not grow, for which SQLite has no other code.
        case .SQLITE_IOERR where error.extendedResultCode == .SQLITE_IOERR_SHMSIZE:
            self = .diskFull
        case .SQLITE_READONLY:
            self = .readOnly
        case .SQLITE_IOERR, .SQLITE_CANTOPEN:
            self = .storageUnreachable
        case .SQLITE_CORRUPT, .SQLITE_NOTADB:
            self.init(
                .serviceUnavailable,
                "The database is damaged or its disk is failing; run kmsd verify, and restore a backup if necessary")
        case .SQLITE_BUSY, .SQLITE_LOCKED:
            self.init(.serviceUnavailable, "The database is busy; another program may have it open")
        default:
            return nil
        }
    }

    static var diskFull: KMSError {
        KMSError(
            .init(code: 507, reasonPhrase: "Insufficient Storage"),
            "The disk that holds the data directory is full; nothing was stored")
    }

    fileprivate static var readOnly: KMSError {
        KMSError(.serviceUnavailable, "The data directory is not writable; nothing was stored")
    }

    package static var storageUnreachable: KMSError {
        KMSError(.serviceUnavailable, "The data directory cannot be read or written (I/O error)")
    }
}
