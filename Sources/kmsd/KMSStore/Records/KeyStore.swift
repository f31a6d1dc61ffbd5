package import FortanixAPI
internal import FoundationEssentials
package import GRDB
internal import KMSModel
internal import OpenSSLCrypto

/// A security object as stored: what the API shows of it, and the sealed key material.
package struct KeyRecord: Sendable {
    package var kid: String
    package var object: Sobject
    /// nil for public keys and certificates, whose value is public, and for deleted key material.
    package var sealedValue: [UInt8]?

    /// The column `name`, which is unique. No object's name has a line break, so a deleted object blocks none.
    package var storedName: String? { object.isDeleted ? object.name.map { "\($0)\n\(kid)" } : object.name }

    package init(kid: String, object: Sobject, sealedValue: [UInt8]?) {
        (self.kid, self.object, self.sealedValue) = (kid, object, sealedValue)
    }
}

package enum KeyStore {
    /// - Throws: `KMSError` 409 when the account has an object of that name.
    package static func insert(_ record: KeyRecord, in db: Database) throws {
        try checkName(record, in: db)
        try db.execute(
            sql: """
                INSERT INTO sobject
                    (kid, acct_id, group_id, name, obj_type, attributes, sealed_value, ends, pkcs11_id, position)
                VALUES (?, ?, ?, ?, ?, ?, ?, ?, ?, (SELECT count + 1 FROM audit_head))
                """,
            arguments: [
                record.kid, record.object.acctID, record.object.groupID, record.object.name,
                record.object.objType.rawValue, try json(record.object), record.sealedValue.map { Data($0) },
                try end(of: record.object), try pkcs11ID(of: record.object),
            ])
    }

    /// Writes the attributes; the key material stays.
    package static func update(_ record: KeyRecord, in db: Database) throws {
        try checkName(record, in: db)
        try db.execute(
            sql: "UPDATE sobject SET name = ?, group_id = ?, attributes = ?, ends = ?, pkcs11_id = ? WHERE kid = ?",
            arguments: [
                record.storedName, record.object.groupID, try json(record.object), try end(of: record.object),
                try pkcs11ID(of: record.object), record.kid,
            ])
    }

    /// Erases for ever what is deleted of an object: all of it, or only its key material.
    ///
    /// - Returns: the IDs whose cached objects are now stale.
    package static func erase(_ kid: String, in db: Database) throws -> [String] {
        try db.execute(
            sql: """
                UPDATE sobject SET sealed_value = NULL, attributes = json_remove(attributes, '$.scheduled_deletion')
                WHERE kid = ? AND json_extract(attributes, '$.scheduled_deletion.keeps_object')
                """, arguments: [kid])
        guard db.changesCount == 0 else { return [kid] }
        let neighbors = try VersionLinks.bypass(kid, in: db)
        try db.execute(sql: "DELETE FROM sobject WHERE kid = ?", arguments: [kid])
        return [kid] + neighbors
    }

    package static func find(kid: String, account: String, orDeleted: Bool = false, in db: Database) throws
        -> KeyRecord?
    {
        let record = try Row.fetchOne(
            db, sql: "SELECT *, \(UsageStore.lastUseOfObject) AS last_use FROM sobject WHERE kid = ? AND acct_id = ?",
            arguments: [kid, account]
        ).map { try authentic($0, in: db) }
        return record?.object.isDeleted == true && !orDeleted ? nil : record
    }

    package static func find(name: String, account: String, in db: Database) throws -> KeyRecord? {
        try Row.fetchOne(
            db, sql: "SELECT *, \(UsageStore.lastUseOfObject) AS last_use FROM sobject WHERE name = ? AND acct_id = ?",
            arguments: [name, account]
        ).map { try authentic($0, in: db) }.flatMap { $0.object.isDeleted ? nil : $0 }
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
            arguments: [record.storedName, record.object.acctID])
        guard let owner, owner != record.kid else { return }
        guard let holder = try find(kid: owner, account: record.object.acctID ?? "", orDeleted: true, in: db),
            holder.object.isDeleted
        else { throw KMSError.objectExists }
        // An earlier release has scheduled this deletion, and left the name in the column.
        try db.execute(sql: "UPDATE sobject SET name = ? WHERE kid = ?", arguments: [holder.storedName, owner])
    }

    package static func record(_ row: Row) throws -> KeyRecord {
        let attributes: String = row["attributes"]
        let sealed: Data? = row["sealed_value"]
        var object = try StoredJSON.value(Sobject.self, attributes).settled
        object.lastusedAt = (row["last_use"] as Int64?).map(Timestamp.init(seconds:)) ?? .never
        let hasMaterial = object.scheduledDeletion?.previous == nil
        return KeyRecord(kid: row["kid"], object: object, sealedValue: hasMaterial ? sealed.map(Array.init) : nil)
    }

    private static func authentic(_ row: Row, in db: Database) throws -> KeyRecord {
        try RowMACs.check(row["kid"], .object, in: db)
        return try record(row)
    }

    private static func end(of object: Sobject) throws -> Int64? {
        object.end(in: try ProcessContext.get())?.seconds
    }

    static func pkcs11ID(of object: Sobject) throws -> Data? {
        try pkcs11ID(stored: object.customMetadata?[PKCS11Metadata.id], publicKey: object.pubKey)
    }

    /// Fills the column `pkcs11_id`, which has no MAC, wherever it differs from the attributes.
    package static func derivePKCS11IDs(in db: Database) throws {
        let sql = """
            SELECT kid, json_extract(attributes, '$.pub_key'), json_extract(attributes, '$.custom_metadata."pkcs11-id"'), pkcs11_id
            FROM sobject
            """
        for row in try Row.fetchAll(db, sql: sql) {
            let id = try pkcs11ID(stored: row[2], publicKey: (row[1] as String?).flatMap { Data(base64Encoded: $0) })
            guard id != row[3] as Data? else { continue }
            try db.execute(sql: "UPDATE sobject SET pkcs11_id = ? WHERE kid = ?", arguments: [id, row[0] as String])
        }
    }

    /// The CKA_ID as bytes, because other programs spell a stored ID in their own way, such as `%0b` for `%0B`.
    static func pkcs11ID(stored: String?, publicKey: Data?) throws -> Data? {
        if let stored { return PercentCoding.decode(stored).map { Data($0) } }
        guard let publicKey else { return nil }
        let context = try ProcessContext.get()
        return (try? PublicKey.identifier(subjectPublicKeyInfo: Array(publicKey), in: context)).map { Data($0) }
    }

    private static func json(_ object: Sobject) throws -> String {
        // That is the tally's.
        var object = object
        object.lastusedAt = nil
        return try StoredJSON.text(object)
    }
}
