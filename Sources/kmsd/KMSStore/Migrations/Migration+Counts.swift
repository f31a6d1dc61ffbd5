internal import GRDB

extension Migrations {
    /// What objects are counted by, so that a count needs not read the JSON of each.
    static func counts(_ db: Database) throws {
        try db.execute(
            sql: """
                CREATE INDEX sobject_by_facts ON sobject (
                    acct_id, group_id, obj_type, json_extract(attributes, '$.state'),
                    json_extract(attributes, '$.enabled'), json_extract(attributes, '$.deactivation_date'),
                    json_extract(attributes, '$.activation_date'), json_extract(attributes, '$.created_at'),
                    json_extract(attributes, '$.key_size'), name
                )
                """)
    }
}
