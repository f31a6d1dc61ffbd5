// SPDX-License-Identifier: Apache-2.0
internal import FoundationEssentials
package import GRDB
package import KMSSupport
package import OpenSSLCrypto

/// Authenticates the rows that grant or name something, so that an edit of the database grants nothing.
///
/// Each such row has an HMAC in `row_mac`. A sealed sum of those notices a row that is missing, or that was put back with
/// its earlier MAC. Temporary triggers keep both, so that no statement can forget them, and no other program has them.
package final class RowMACs: Sendable {
    private let rowHash: KeyedHash
    private let termHash: KeyedHash
    private let seal: Seal

    /// - Parameter key: the audit log's, which outlives a master key.
    package init(key: Secret, in context: LibraryContext) throws(CryptoError) {
        func derived(_ purpose: String) throws(CryptoError) -> Secret {
            try KeyDerivation.hkdf(key, info: "kms-pkcs11 kmsd row \(purpose) 1", in: context)
        }
        rowHash = try KeyedHash(key: derived("mac"), in: context)
        termHash = try KeyedHash(key: derived("term"), in: context)
        seal = try Seal(key: derived("sum"), in: context)
    }

    func mac(of values: [UnsafeRawBufferPointer?]) -> [UInt8] {
        var message: [UInt8] = []
        message.reserveCapacity(1_024)
        for value in values {
            withUnsafeBytes(of: Int64(value?.count ?? -1).bigEndian) { message += $0 }
            if let value { message += value }
        }
        return rowHash.code(message)
    }

    // MARK: The sum

    private static var emptySum: [UInt8] { [UInt8](repeating: 0, count: 32) }

    /// Adds or removes a MAC. Neither terms nor sum are ever visible, because visible ones could be combined to zero.
    private func toggle(_ mac: [UInt8], in sum: inout [UInt8]) {
        for (index, byte) in zip(sum.indices, termHash.code(mac)) { sum[index] ^= byte }
    }

    func toggle(_ mac: [UInt8], inSealed box: [UInt8]) throws -> [UInt8] {
        var sum = try seal.open(box, for: "sum").withBytes { Array($0) }
        toggle(mac, in: &sum)
        return try seal.seal(Secret(sum), for: "sum")
    }

    private func sum(in db: Database) throws -> Secret {
        var sum = Self.emptySum
        try DirectStatement("SELECT mac FROM row_mac", in: db).forEach([]) { toggle(Array($0.bytes(0)), in: &sum) }
        return Secret(sum)
    }

    // MARK: Writing

    /// Authenticates all rows as they are: in a new database, or once in that of an earlier release.
    func adoptRows(in db: Database) throws {
        try db.execute(sql: "DELETE FROM row_mac; DELETE FROM row_sum")
        for table in AuthenticatedTable.all + [.triggers] {
            try db.execute(
                sql: """
                    INSERT INTO row_mac SELECT '\(table.name)', \(table.id("r")), \(table.mac("r"))
                    FROM "\(table.name)" AS r WHERE \(table.includes("r"))
                    """)
        }
        let box = try seal.seal(sum(in: db), for: "sum")
        try db.execute(sql: "INSERT INTO row_sum VALUES (1, ?)", arguments: [Data(box)])
    }

    /// From now on, this connection's statements keep the MACs, and fail on an edited row.
    func addTriggers(to db: Database) throws {
        for (event, row) in [("INSERT", "new"), ("DELETE", "old")] {
            try db.addTrigger(
                "sum_\(event)", "AFTER \(event) ON main.row_mac",
                "UPDATE row_sum SET box = kmsd_toggle(box, \(row).mac);")
        }
        for table in AuthenticatedTable.all {
            let check = "SELECT RAISE(ABORT, '\(Self.editMessage)') WHERE \(table.isEdited("old"));"
            let remove = "DELETE FROM row_mac WHERE \(table.entry("old"));"
            // REPLACE runs no trigger for the row that it deletes.
            let add = """
                DELETE FROM row_mac WHERE \(table.entry("new"));
                INSERT INTO row_mac VALUES ('\(table.name)', \(table.id("new")), \(table.mac("new")));
                """
            let update = "UPDATE OF \(table.columns.joined(separator: ", "))"
            for (event, row, body) in [
                ("INSERT", "new", add), (update, "old", check + remove + add), ("DELETE", "old", remove),
            ] {
                try db.addTrigger(
                    "mac_\(table.name)_\(event.prefix(6))",
                    "AFTER \(event) ON main.\"\(table.name)\" WHEN \(table.includes(row))", body)
            }
        }
    }

    // MARK: Checking

    private static var editMessage: String { "The database was modified outside kmsd; run kmsd verify" }

    /// Checks the rows of one ID, when they are loaded.
    static func check(_ id: String, _ tables: AuthenticatedTable..., in db: Database) throws {
        for table in tables {
            let sql =
                "SELECT count(*) FROM \"\(table.name)\" AS r WHERE r.\(table.key[0]) = ? AND \(table.isEdited("r"))"
            guard try DirectStatement(sql, in: db).number(.text(id)) == 0 else {
                throw KMSError(.serviceUnavailable, editMessage)
            }
        }
    }

    /// Checks everything.
    ///
    /// - Parameter tell: gets each finding, and its row if that is known.
    package func verify(in db: Database, tell: (String, Salvage.Row?) throws -> Void) throws {
        for table in AuthenticatedTable.all + [.triggers] {
            let rows = "FROM \"\(table.name)\" AS r WHERE \(table.includes("r"))"
            let edited = try String.fetchAll(db, sql: "SELECT \(table.id("r")) \(rows) AND \(table.isEdited("r"))")
            for id in edited {
                try tell("table \(table.name): the row \(id.quoted) was changed or added", .init(table.name, id))
            }
            let entries = "FROM row_mac WHERE kind = '\(table.name)'"
            // Counting is quicker than looking up each entry.
            let isComplete = try Bool.fetchOne(
                db, sql: "SELECT (SELECT count(*) \(rows)) = (SELECT count(*) \(entries))")
            if edited.isEmpty, isComplete == true { continue }
            for id in try String.fetchAll(db, sql: "SELECT id \(entries) EXCEPT SELECT \(table.id("r")) \(rows)") {
                try tell("table \(table.name): the row \(id.quoted) is missing", .init(table.name, id))
            }
        }
        let stored = try Data.fetchOne(db, sql: "SELECT ifnull(box, x'') FROM row_sum")
            .flatMap { try? seal.open(Array($0), for: "sum") }
        if try stored?.equals(sum(in: db)) != true {
            try tell("table row_mac: a row was removed with its MAC, or replaced by an earlier version", nil)
        }
    }

    /// - Throws: `StartError` with the first finding.
    package func refuseEdits(in db: Database) throws {
        try verify(in: db) { finding, _ in
            throw StartError(
                "the database is damaged, or was modified outside kmsd (\(finding)); \(StartError.damageRemedy)", .data)
        }
    }
}

extension Database {
    /// Adds a trigger that only this connection has.
    func addTrigger(_ name: String, _ event: String, _ body: String) throws {
        try execute(sql: "CREATE TEMP TRIGGER IF NOT EXISTS \(name) \(event) BEGIN \(body) END")
    }
}
