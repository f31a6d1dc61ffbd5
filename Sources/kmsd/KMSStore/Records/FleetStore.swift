// SPDX-License-Identifier: Apache-2.0
internal import FortanixAPI
package import FoundationEssentials
package import GRDB
internal import KMSModel

/// The queries behind the table of who serves what, and the saved reports.
package enum FleetStore {
    /// An active certificate whose name makes it the stored chain of a key.
    package struct ChainRow: Sendable {
        package let kid: String
        package let keyName: String
        package let groupID: String
        /// Changes with the metadata. The certificate itself never changes.
        package let metadataHash: Int
        package let deactivation: Int64?
        /// The expiry that lists and metrics use.
        package let ends: Int64?
    }

    private static var chainSuffix: String { "-cert" }
    /// The reports are rows of the table `setting`, which an earlier kmsd ignores.
    private static var recordPrefix: String { "fleet:" }

    /// Whether any account has a server, a renewer, or a chain that may be a site's.
    package static func isInUse(_ db: Database) throws -> Bool {
        let sql = """
            SELECT EXISTS (SELECT 1 FROM sobject_metadata WHERE key = ?)
                OR EXISTS (SELECT 1 FROM app WHERE app_type IN (?, ?))
            """
        let arguments: StatementArguments = [ChainMetadata.notes, ServerAppType.signing, ServerAppType.renewer]
        return try Bool.fetchOne(db, sql: sql, arguments: arguments) ?? false
    }

    package static func groupNames(account: String, in db: Database) throws -> [String: String] {
        let sql = "SELECT group_id, name FROM \"group\" WHERE acct_id = ?"
        return try Row.fetchAll(db, sql: sql, arguments: [account]).reduce(into: [:]) { $0[$1[0]] = $1[1] as String }
    }

    package static func chains(account: String, in db: Database) throws -> [ChainRow] {
        let sql = """
            SELECT kid, sobject.name, group_id, json_extract(attributes, '$.custom_metadata'),
                json_extract(attributes, '$.deactivation_date'), ends
            FROM "group" CROSS JOIN sobject INDEXED BY sobject_by_facts USING (acct_id, group_id)
            WHERE acct_id = ? AND obj_type = ? AND sobject.name GLOB ?
                AND json_extract(attributes, '$.enabled') IS NOT 0
                AND coalesce(\(KeyStore.currentState), 'Active') = 'Active'
            """
        let rows = try Row.fetchCursor(
            db, sql: sql, arguments: [account, ObjectType.certificate.rawValue, "*" + chainSuffix])
        return try Array(
            rows.map { row in
                let name: String = row[1]
                return ChainRow(
                    kid: row[0], keyName: String(decoding: name.utf8.dropLast(chainSuffix.utf8.count), as: UTF8.self),
                    groupID: row[2], metadataHash: (row[3] as String?).hashValue,
                    deactivation: (row[4] as String?).flatMap { Timestamp($0)?.seconds }, ends: row[5])
            })
    }

    /// The group of each private key that has one of the names.
    package static func groups(
        ofKeys names: Set<String>, account: String, in db: Database
    ) throws -> [String: String] {
        let sql = """
            SELECT name, group_id, obj_type FROM json_each(?) AS wanted
            CROSS JOIN sobject ON acct_id = ? AND name = wanted.value WHERE \(DeletionSchedule.hasSecret)
            """
        let rows = try Row.fetchCursor(db, sql: sql, arguments: [try StoredJSON.text(names), account])
        var groups: [String: String] = [:]
        while let row = try rows.next() {
            if ObjectType(rawValue: row[2])?.isAsymmetric == true { groups[row[0]] = row[1] as String }
        }
        return groups
    }

    /// The keys that a backup lacks, the oldest first.
    ///
    /// - Parameters:
    ///   - backup: nil if there is none.
    ///   - groups: nil for all.
    package static func keys(
        missingIn backup: BackupContent?, limit: Int, account: String, groups: [String]?, in db: Database
    )
        throws -> [(id: String, name: String, createdAt: Int64)]
    {
        // An erased object's row number is used again, so only the position finds its successor.
        let isNewer = """
            rowid IN (SELECT rowid FROM sobject WHERE position > ?4 AND position <= (SELECT count FROM audit_head)
                UNION ALL SELECT rowid FROM sobject WHERE rowid > ?5)
            """
        let sql = """
            SELECT kid, name, json_extract(attributes, '$.created_at') FROM sobject NOT INDEXED
            WHERE acct_id = ?1 AND obj_type NOT IN ('CERTIFICATE', 'OPAQUE') AND \(DeletionSchedule.hasSecret)
                AND (?2 IS NULL OR group_id IN (SELECT value FROM json_each(?2))) AND \(backup == nil ? "1" : isNewer)
            ORDER BY rowid LIMIT ?3
            """
        var arguments: StatementArguments = [account, try groups.map { try StoredJSON.text($0) }, limit]
        if let backup { arguments += [backup.position, backup.lastRow] }
        return try Row.fetchAll(db, sql: sql, arguments: arguments).map { row in
            (row[0], row[1], (row[2] as String?).flatMap { Timestamp($0) }?.seconds ?? 0)
        }
    }

    /// The servers, the renewers, and the apps with these IDs.
    package static func apps(including ids: Set<String>, account: String, in db: Database) throws -> [AppRecord] {
        let sql = """
            SELECT app_id FROM app
            WHERE acct_id = ? AND (app_type IN (?, ?) OR app_id IN (SELECT value FROM json_each(?)))
            """
        let arguments: StatementArguments = [
            account, ServerAppType.signing, ServerAppType.renewer, try StoredJSON.text(ids),
        ]
        return try String.fetchAll(db, sql: sql, arguments: arguments).compactMap { try AppStore.find(id: $0, in: db) }
    }

    /// The objects that have a field in their metadata, and the apps that have the same names.
    package static func namesakes(
        ofObjectsWith field: String, account: String, in db: Database
    ) throws -> [(object: KeyRecord, appID: String)] {
        let sql = """
            SELECT sobject.*, app_id FROM sobject_metadata CROSS JOIN sobject USING (kid)
            CROSS JOIN app USING (acct_id, name) WHERE key = ? AND acct_id = ?
            """
        return try Row.fetchAll(db, sql: sql, arguments: [field, account]).map {
            (try KeyStore.record($0), $0["app_id"])
        }
    }

    /// Sets the expiry that lists and metrics use, unless the object has changed since it was read.
    package static func setEnd(of chain: ChainRow, to end: Int64?, in db: Database) throws {
        try db.cachedStatement(sql: "UPDATE sobject SET ends = ? WHERE kid = ? AND ends IS ?")
            .execute(arguments: [end, chain.kid, chain.ends])
    }

    // MARK: Saved reports

    package static func forEachRecord(in db: Database, _ body: (_ id: Int, Data) -> Void) throws {
        let rows = try Row.fetchCursor(
            db, sql: "SELECT name, value FROM setting WHERE name GLOB ?", arguments: [recordPrefix + "*"])
        while let row = try rows.next() {
            if let id = Int((row[0] as String).dropFirst(recordPrefix.count)) { body(id, row[1]) }
        }
    }

    package static func setRecord(_ id: Int, to value: Data, in db: Database) throws {
        try db.cachedStatement(sql: "INSERT OR REPLACE INTO setting (name, value) VALUES (?, ?)")
            .execute(arguments: [recordPrefix + String(id), value])
    }

    /// Marks each report in a backup's database. The sender's next report replaces the mark.
    package static func markReportsAsRestored(in db: Database) throws {
        let text = "CAST(value AS TEXT)"
        try db.execute(
            sql: """
                UPDATE setting SET value = CAST(json_set(\(text), '$.report.header.predates_restore', json('true')) AS BLOB)
                WHERE name GLOB ? AND CASE WHEN json_valid(\(text)) THEN json_type(\(text), '$.report.header') = 'object' END
                """, arguments: [recordPrefix + "*"])
    }

    package static func removeRecord(_ id: Int, in db: Database) throws {
        try db.cachedStatement(sql: "DELETE FROM setting WHERE name = ?").execute(arguments: [recordPrefix + String(id)]
        )
    }
}
