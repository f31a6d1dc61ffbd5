internal import GRDB

/// How records that are in an archive leave the database. Both functions work in the caller's transaction.
extension AuditChain {
    /// For fewer records the statements of a removal cost more than the shared pages save.
    private static var fewestReplaced: Int { 100 }

    /// Removes as many archived records as the caller is about to append.
    ///
    /// The new records take the pages of the old ones, so SQLite writes each page once. After a removal in a transaction of
    /// its own it writes each page twice: empty, and full again.
    func makeRoom(for records: Int, in db: Database) throws {
        // A link that somebody has changed stops no signature. The archiver reports it.
        guard records >= AuditChain.fewestReplaced, let link = try AuditStore.link(in: db), isAuthentic(link) else {
            return
        }
        try removeArchived(most: records, after: link, in: db)
    }

    /// Removes the oldest archived records, and moves the border behind them.
    ///
    /// - Parameter old: the link in the database, which the caller has found authentic.
    /// - Returns: whether there are more.
    @discardableResult
    func removeArchived(most: Int, after old: AuditLink, in db: Database) throws -> Bool {
        guard old.removable > 0 else { return false }
        let mark = try AuditStore.mark(through: old.removed.sequence + min(Int64(most), old.removable), in: db)
        var link = old
        // Where somebody has removed records, the next border is the archive's end.
        link.removed = mark.flatMap { $0.sequence > old.removed.sequence ? $0 : nil } ?? old.archived
        try AuditStore.remove(to: sealed(link), in: db)
        return link.removable > 0
    }
}
