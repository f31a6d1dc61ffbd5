internal import FortanixAPI
internal import GRDB
internal import KMSModel

extension Migrations {
    /// When each object ends, so that those that end soon are found without reading certificates.
    static func ends(_ db: Database) throws {
        try db.execute(sql: "ALTER TABLE sobject ADD COLUMN ends INTEGER")
        let context = try ProcessContext.get()
        let rows = try Row.fetchCursor(
            db,
            sql: """
                SELECT kid, attributes FROM sobject
                WHERE obj_type = ? OR json_extract(attributes, '$.deactivation_date') IS NOT NULL
                """,
            arguments: [ObjectType.certificate.rawValue])
        var ends: [(kid: String, end: Timestamp)] = []
        while let row = try rows.next() {
            let attributes: String = row[1]
            // What cannot be read is a finding of `kmsd verify`, and no reason not to start.
            let object = try? StoredJSON.value(Sobject.self, attributes)
            if let end = object?.end(in: context) { ends.append((row[0], end)) }
        }
        for (kid, end) in ends {
            try db.execute(sql: "UPDATE sobject SET ends = ? WHERE kid = ?", arguments: [end.seconds, kid])
        }
        try db.execute(
            sql: """
                DROP INDEX sobject_by_facts;
                CREATE INDEX sobject_by_facts ON sobject (
                    acct_id, group_id, obj_type, json_extract(attributes, '$.state'),
                    json_extract(attributes, '$.enabled'), json_extract(attributes, '$.deactivation_date'),
                    json_extract(attributes, '$.activation_date'), json_extract(attributes, '$.created_at'),
                    json_extract(attributes, '$.key_size'), name, ends
                );
                """)
    }
}
