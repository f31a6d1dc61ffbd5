package import FortanixAPI
internal import FoundationEssentials
package import GRDB
internal import KMSModel

/// A security object as stored: what the API shows of it, and the sealed key material.
package struct KeyRecord: Sendable {
    package var kid: String
    package var object: Sobject
    /// nil for public keys and certificates, whose value is public.
    package var sealedValue: [UInt8]?

    package init(kid: String, object: Sobject, sealedValue: [UInt8]?) {
        (self.kid, self.object, self.sealedValue) = (kid, object, sealedValue)
    }
}

package enum KeyStore {
    /// - Throws: `KMSError` 409 or `PendingNameConflict` when the account has an object of that name.
    package static func insert(_ record: KeyRecord, in db: Database) throws {
        try checkName(record, in: db)
        try db.execute(
            sql: """
                INSERT INTO sobject (kid, acct_id, group_id, name, obj_type, attributes, sealed_value, ends)
                VALUES (?, ?, ?, ?, ?, ?, ?, ?)
                """,
            arguments: [
                record.kid, record.object.acctID, record.object.groupID, record.object.name,
                record.object.objType.rawValue, try json(record.object), record.sealedValue.map { Data($0) },
                try end(of: record.object),
            ])
    }

    /// Writes the attributes; the key material stays.
    package static func update(_ record: KeyRecord, in db: Database) throws {
        try checkName(record, in: db)
        try db.execute(
            sql: "UPDATE sobject SET name = ?, group_id = ?, attributes = ?, ends = ? WHERE kid = ?",
            arguments: [
                record.object.name, record.object.groupID, try json(record.object), try end(of: record.object),
                record.kid,
            ])
    }

    /// Takes the key material out; the attributes stay.
    package static func eraseMaterial(_ kid: String, in db: Database) throws {
        try db.execute(sql: "UPDATE sobject SET sealed_value = NULL WHERE kid = ?", arguments: [kid])
    }

    /// Deletes an object, and links its older and newer version to each other.
    ///
    /// - Returns: the IDs whose cached objects are now stale.
    @discardableResult
    package static func delete(_ kid: String, in db: Database) throws -> [String] {
        let links = try Row.fetchOne(
            db,
            sql: """
                SELECT json_extract(attributes, '$.links.replaced'), json_extract(attributes, '$.links.replacement')
                FROM sobject WHERE kid = ?
                """, arguments: [kid])
        try db.execute(sql: "DELETE FROM sobject WHERE kid = ?", arguments: [kid])
        guard let links, let older = links[0] as String?, let newer = links[1] as String?, older != newer else {
            return [kid]
        }
        for (version, link, target) in [(older, "$.links.replacement", newer), (newer, "$.links.replaced", older)] {
            try db.execute(
                sql: """
                    UPDATE sobject SET attributes = json_set(attributes, ?, ?)
                    WHERE kid = ? AND json_extract(attributes, ?) = ?
                    """, arguments: [link, target, version, link, kid])
        }
        return [kid, older, newer]
    }

    package static func find(kid: String, account: String, in db: Database) throws -> KeyRecord? {
        try Row.fetchOne(
            db, sql: "SELECT *, \(UsageStore.lastUseOfObject) AS last_use FROM sobject WHERE kid = ? AND acct_id = ?",
            arguments: [kid, account]
        ).map { try authentic($0, in: db) }
    }

    package static func find(name: String, account: String, in db: Database) throws -> KeyRecord? {
        try Row.fetchOne(
            db, sql: "SELECT *, \(UsageStore.lastUseOfObject) AS last_use FROM sobject WHERE name = ? AND acct_id = ?",
            arguments: [name, account]
        ).map { try authentic($0, in: db) }
    }

    /// The earliest expiry or deactivation date of the certificates in use, in Unix time.
    package static func earliestCertificateExpiry(in db: Database) throws -> Int64? {
        try Int64.fetchOne(db, sql: "SELECT min(ends) \(certificatesInUse)")
    }

    /// Whether a certificate in use that expires before `time` passes a test of its ID, its DER and its expiry.
    package static func hasCertificate(
        expiringBefore time: Int64, in db: Database, where test: (String, [UInt8], Int64) -> Bool
    ) throws -> Bool {
        let sql = "SELECT json_extract(attributes, '$.value'), ends, kid \(certificatesInUse) AND ends < ?"
        return try Row.fetchCursor(db, sql: sql, arguments: [time]).contains { row in
            test(row[2], Array(Data(base64Encoded: row[0] as String? ?? "") ?? Data()), row[1])
        }
    }

    /// The join with the groups lets the index skip all other objects.
    private static var certificatesInUse: String {
        """
        FROM "group" CROSS JOIN sobject INDEXED BY sobject_by_facts USING (acct_id, group_id)
        WHERE obj_type = '\(ObjectType.certificate.rawValue)' AND json_extract(attributes, '$.enabled') IS NOT 0
            AND coalesce(\(currentState), 'Active') IN ('Active', 'PreActive')
            AND json_extract(attributes, '$.links.replacement') IS NULL
        """
    }

    private static func checkName(_ record: KeyRecord, in db: Database) throws {
        let owner = try String.fetchOne(
            db, sql: "SELECT kid FROM sobject WHERE name = ? AND acct_id = ?",
            arguments: [record.object.name, record.object.acctID])
        guard let owner, owner != record.kid else { return }
        let holder = try find(kid: owner, account: record.object.acctID ?? "", in: db)?.object
        guard let holder, let deletion = holder.scheduledDeletion else { throw KMSError.objectExists }
        throw PendingNameConflict(holder: holder, date: deletion.date)
    }

    package static func record(_ row: Row) throws -> KeyRecord {
        let attributes: String = row["attributes"]
        let sealed: Data? = row["sealed_value"]
        var object = try StoredJSON.value(Sobject.self, attributes).settled
        object.lastusedAt = (row["last_use"] as Int64?).map(Timestamp.init(seconds:)) ?? .never
        return KeyRecord(kid: row["kid"], object: object, sealedValue: sealed.map(Array.init))
    }

    private static func authentic(_ row: Row, in db: Database) throws -> KeyRecord {
        try RowMACs.check(row["kid"], .object, in: db)
        return try record(row)
    }

    private static func end(of object: Sobject) throws -> Int64? {
        object.end(in: try ProcessContext.get())?.seconds
    }

    private static func json(_ object: Sobject) throws -> String {
        // That is the tally's.
        var object = object
        object.lastusedAt = nil
        return try StoredJSON.text(object)
    }
}
