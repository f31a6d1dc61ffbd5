// SPDX-License-Identifier: Apache-2.0
internal import FoundationEssentials
internal import GRDB

extension Migrations {
    /// The column needs no MAC, because the module compares each ID that it gets with the object.
    static func pkcs11IDs(_ db: Database) throws {
        try db.execute(sql: "ALTER TABLE sobject ADD COLUMN pkcs11_id BLOB")
        let sql = """
            SELECT kid, json_extract(attributes, '$.pub_key'), json_extract(attributes, '$.custom_metadata."pkcs11-id"')
            FROM sobject
            """
        for row in try Row.fetchAll(db, sql: sql) {
            let publicKey = (row[1] as String?).flatMap { Data(base64Encoded: $0) }
            guard let id = try KeyStore.pkcs11ID(stored: row[2], publicKey: publicKey) else { continue }
            try db.execute(sql: "UPDATE sobject SET pkcs11_id = ? WHERE kid = ?", arguments: [id, row[0] as String])
        }
        try db.execute(sql: "CREATE INDEX sobject_by_pkcs11_id ON sobject (pkcs11_id)")
    }
}
