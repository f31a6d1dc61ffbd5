// SPDX-License-Identifier: Apache-2.0
internal import GRDB

extension Migrations {
    /// Adds an index of the objects whose deletion is scheduled.
    static func scheduledDeletions(_ db: Database) throws {
        try db.execute(
            sql: """
                CREATE INDEX sobject_by_deletion ON sobject (json_extract(attributes, '$.scheduled_deletion.date'))
                    WHERE json_extract(attributes, '$.scheduled_deletion.date') IS NOT NULL
                """)
    }
}
