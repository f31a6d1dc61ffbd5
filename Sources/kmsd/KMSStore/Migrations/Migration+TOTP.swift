// SPDX-License-Identifier: Apache-2.0
internal import GRDB

extension Migrations {
    /// Adds the users' second factors, and the accounts' requirement.
    static func totp(_ db: Database) throws {
        try db.execute(
            sql: """
                CREATE TABLE totp (
                    user_id TEXT PRIMARY KEY REFERENCES user ON DELETE CASCADE, totp_id TEXT NOT NULL,
                    sealed_state BLOB NOT NULL
                ) STRICT;
                ALTER TABLE account ADD COLUMN totp_required INTEGER NOT NULL DEFAULT 0;
                """)
    }
}
