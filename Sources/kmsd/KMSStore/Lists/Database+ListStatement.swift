// SPDX-License-Identifier: Apache-2.0
internal import GRDB
internal import KMSSupport

extension Database {
    private static let cachedListSQL: Locked<Set<String>> = Locked([])
    private static var maxCachedLists: Int { 64 }
    private static var maxCachedSQLBytes: Int { 4_096 }

    /// Preparing a search for one key takes longer than running it, so each connection caches the statement.
    ///
    /// Clients' filters can give any number of different statements, so only the first short ones are cached.
    func listStatement(sql: String) throws -> Statement {
        let isCached = Self.cachedListSQL.withLock { cached in
            if cached.count < Self.maxCachedLists, sql.utf8.count <= Self.maxCachedSQLBytes { cached.insert(sql) }
            return cached.contains(sql)
        }
        return isCached ? try cachedStatement(sql: sql) : try makeStatement(sql: sql)
    }
}
