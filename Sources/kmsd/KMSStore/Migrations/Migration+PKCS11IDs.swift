// SPDX-License-Identifier: Apache-2.0
internal import GRDB

extension Migrations {
    /// The column needs no MAC, because the module compares each ID that it gets with the object.
    static func pkcs11IDs(_ db: Database) throws {
        try db.execute(sql: "ALTER TABLE sobject ADD COLUMN pkcs11_id BLOB")
        try KeyStore.derivePKCS11IDs(in: db)
        try db.execute(sql: "CREATE INDEX sobject_by_pkcs11_id ON sobject (pkcs11_id)")
    }
}
