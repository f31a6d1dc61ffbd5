package import GRDB

/// The connections for queries of the audit log. However many ask and however long it takes, others read the database
/// meanwhile, and each is told within the time limit.
package struct LogReaders: Sendable {
    /// At the same time; a further query waits.
    package static var most: Int { 2 }
    package static var defaultLimit: Duration { .seconds(10) }

    private let pool: DatabasePool
    /// The time from a call of `read` until the end of its query.
    package var limit: Duration

    /// - Parameter pool: with `most` readers, for nothing else.
    package init(_ pool: DatabasePool, limit: Duration) {
        self.pool = pool
        self.limit = limit
    }

    /// - Throws: `KMSError` 503 at the limit.
    package func read<Value: Sendable>(_ query: @escaping @Sendable (Database) throws -> Value) async throws -> Value {
        try await withThrowingTaskGroup(of: Value.self) { group in
            // GRDB interrupts what a cancelled task has SQLite do.
            defer { group.cancelAll() }
            group.addTask { try await pool.read(query) }
            group.addTask {
                try await Task.sleep(for: limit)
                throw KMSError(
                    .serviceUnavailable,
                    "The audit log search takes too long; narrow the time range with range_from and range_to, "
                        + "or try again when fewer searches are running")
            }
            guard let value = try await group.next() else { throw CancellationError() }
            return value
        }
    }

    package func close() throws { try pool.close() }
}
