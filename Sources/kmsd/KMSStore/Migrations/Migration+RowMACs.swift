// SPDX-License-Identifier: Apache-2.0
internal import GRDB

extension Migrations {
    /// The tables of `RowMACs` and `Revocations`. Filling them needs the master key, so `StoreKeys` does that.
    static func rowMACs(_ db: Database) throws {
        try db.execute(
            sql: """
                CREATE TABLE row_mac (
                    kind TEXT NOT NULL, id TEXT NOT NULL, mac BLOB NOT NULL, PRIMARY KEY (kind, id)
                ) STRICT, WITHOUT ROWID;
                CREATE TABLE row_sum (id INTEGER PRIMARY KEY CHECK (id = 1), box BLOB) STRICT;
                CREATE TABLE revocation (
                    sequence INTEGER NOT NULL, subject TEXT PRIMARY KEY, line TEXT NOT NULL
                ) STRICT;
                CREATE INDEX revocation_by_sequence ON revocation (sequence);
                """)
    }
}
