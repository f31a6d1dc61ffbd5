package import GRDB

/// The index of the audit log. An index of SQLite would cost each record up to a page of the write-ahead log, several
/// times as much as the record itself; this one costs a block of records a few rows, and answers every filter, alone and
/// with others.
///
/// It ends with the last whole block. Who reads the log looks at the records after it themselves.
package enum AuditIndex {
    /// Adds whole blocks that it does not have yet, the oldest first, and drops those whose records are gone.
    ///
    /// - Returns: whether no whole block is missing any more.
    @discardableResult
    package static func extend(by most: Int, in db: Database) throws -> Bool { try extend(by: most, known: [], in: db) }

    /// The same, without reading the records of the blocks that are `known`.
    @discardableResult
    static func extend(by most: Int, known: [AuditBlock], in db: Database) throws -> Bool {
        guard let log = try range(in: db) else { return true }
        let first = AuditBlock.number(of: log.lowerBound)
        try db.cachedStatement(sql: "DELETE FROM audit_block WHERE number < ?").execute(arguments: [first])
        var number = max(try last(in: db) + 1, first)
        for _ in 0..<most {
            guard AuditBlock.sequences(of: number).upperBound <= log.upperBound else { return true }
            try (known.first { $0.number == number } ?? AuditBlock(number, in: db)).insert(in: db)
            number += 1
        }
        return false
    }

    /// After records were appended: how many blocks they have filled. Thousands may come at once.
    static func blocks(from old: Int64, to new: Int64) -> Int {
        Int(AuditBlock.number(of: new + 1) - AuditBlock.number(of: old + 1))
    }

    /// The first and the last record of the log; nil: it is empty.
    package static func range(in db: Database) throws -> ClosedRange<Int64>? {
        // Two aggregates in one query would read the whole table.
        let row = try Row.fetchOne(
            try db.cachedStatement(
                sql: "SELECT (SELECT min(sequence) FROM audit), (SELECT max(sequence) FROM audit)"))
        guard let row, let first: Int64 = row[0], let last: Int64 = row[1], last >= 0 else { return nil }
        return max(first, 0)...last
    }

    /// The last block that it has; -1: none.
    static func last(in db: Database) throws -> Int64 {
        let number = try Int64.fetchOne(try db.cachedStatement(sql: "SELECT max(number) FROM audit_block"))
        // Of what another program wrote there may be no next one.
        return min(number ?? -1, AuditBlock.number(of: .max) - 1)
    }
}
