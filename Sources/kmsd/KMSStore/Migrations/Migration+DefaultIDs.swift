// SPDX-License-Identifier: Apache-2.0
internal import FoundationEssentials
internal import GRDB

extension Migrations {
    /// The column needs no MAC, because the module compares each ID that it gets with the public key.
    static func defaultIDs(_ db: Database) throws {
        try db.execute(sql: "ALTER TABLE sobject ADD COLUMN default_id BLOB")
        for row in try Row.fetchAll(db, sql: "SELECT kid, json_extract(attributes, '$.pub_key') FROM sobject") {
            let publicKey = (row[1] as String?).flatMap { Data(base64Encoded: $0) }
            guard let id = try KeyStore.defaultID(of: publicKey) else { continue }
            try db.execute(sql: "UPDATE sobject SET default_id = ? WHERE kid = ?", arguments: [id, row[0] as String])
        }
        try db.execute(sql: "CREATE INDEX sobject_by_default_id ON sobject (default_id)")
    }
}
