// SPDX-License-Identifier: Apache-2.0
internal import GRDB

extension Migrations {
    /// Marks the users whose password an administrator chose, according to the audit log.
    ///
    /// A user without a record is the one of `kmsd init`. But if records were archived and there are several users,
    /// nothing is known about such a user, so it is marked.
    static func passwords(_ db: Database) throws {
        let log = try AuditIndex.range(in: db)
        try db.execute(
            sql: """
                ALTER TABLE user ADD COLUMN password_set_by_administrator INTEGER NOT NULL DEFAULT 1;
                UPDATE user SET password_set_by_administrator = 0 WHERE ? OR (SELECT count(*) FROM user) = 1;
                """, arguments: [log?.lowerBound == 1])
        let blocks = try Int64.fetchAll(
            db, sql: "SELECT DISTINCT block FROM audit_trait WHERE value IN (SELECT user_id FROM user) ORDER BY block")
        let last = try AuditIndex.last(in: db)
        for block in blocks where block >= 0 && block <= last {
            let sequences = AuditBlock.sequences(of: block)
            try replayPasswords(from: sequences.lowerBound, through: sequences.upperBound, db)
        }
        try replayPasswords(from: AuditBlock.sequences(of: max(last + 1, 0)).lowerBound, through: .max, db)
    }

    private static func replayPasswords(from first: Int64, through last: Int64, _ db: Database) throws {
        let rows = try Row.fetchAll(
            db,
            sql: """
                SELECT object_id, actor_id IS NOT object_id, json_extract(record, '$.message') FROM audit
                WHERE sequence BETWEEN ? AND ? AND action_type = 'ADMINISTRATIVE'
                    AND object_id IN (SELECT user_id FROM user) AND json_valid(record)
                ORDER BY sequence
                """, arguments: [first, last])
        for row in rows where setsPassword(row[2] as String? ?? "") {
            try db.execute(
                sql: "UPDATE user SET password_set_by_administrator = ? WHERE user_id = ?",
                arguments: [row[1] as Bool, row[0] as String])
        }
    }

    /// Parses a released message. An email has no colon and no space, and changed values follow the first colon.
    private static func setsPassword(_ message: String) -> Bool {
        let action = message.prefix { $0 != ":" }.split(separator: " ").dropFirst(2).joined(separator: " ")
        return action == "changed the password" || action.hasPrefix("created as ")
            || action.hasSuffix("), with a new password") || message.hasPrefix("The password of user ")
    }
}
