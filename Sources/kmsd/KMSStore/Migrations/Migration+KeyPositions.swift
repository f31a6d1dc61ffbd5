// SPDX-License-Identifier: Apache-2.0
internal import GRDB

extension Migrations {
    /// A backup has an object exactly if its audit log has `position` records, whatever the clock said.
    /// Every backup of this format has the objects that exist already.
    static func keyPositions(_ db: Database) throws {
        try db.execute(
            sql: """
                ALTER TABLE sobject ADD COLUMN position INTEGER NOT NULL DEFAULT 0;
                CREATE INDEX sobject_by_position ON sobject (position);
                """)
    }
}
