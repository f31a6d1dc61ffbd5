// SPDX-License-Identifier: Apache-2.0
internal import FortanixAPI
package import GRDB
package import KMSModel

/// The objects whose deletion is scheduled. Nothing here reads the clock, because the caller must judge it first.
package enum DeletionSchedule {
    package struct Entry: Sendable {
        package let kid: String
        package let name: String
        package fileprivate(set) var date: Timestamp
        /// The requested waiting period in seconds, but at least the default one.
        package let fullPeriod: Int64
        fileprivate let account: String
        fileprivate let group: String
        private let keepsObject: Bool

        fileprivate init(_ row: Row) throws {
            (kid, name, account, group) = (row["kid"], row["name"], row["acct_id"], row["group_id"])
            let deletion = try StoredJSON.value(ScheduledDeletion.self, row["deletion"] as String)
            (date, keepsObject) = (deletion.date, deletion.keepsObject == true)
            fullPeriod = min(
                max(deletion.delay ?? 0, ScheduledDeletion.defaultDelay), ScheduledDeletion.delays.upperBound)
        }

        package var deletionEvent: AuditEvent {
            event(
                "The waiting period ended, and \(keepsObject ? "the key material of " : "")\(name.quoted) was deleted")
        }

        package func postponementEvent(because reason: String) -> AuditEvent {
            var warning = event("The deletion of \(name.quoted) was postponed to \(date.rfc3339), because \(reason)")
            warning.severity = .warning
            return warning
        }

        private func event(_ message: String) -> AuditEvent {
            var event = AuditEvent(system: message)
            event.acctID = account
            return event.about(.securityObject, kid, named: name, groups: [group])
        }
    }

    private static var clockSetting: String { "deletion-clock" }
    private static var date: String { "json_extract(attributes, '$.scheduled_deletion.date')" }
    private static var scheduled: String { "sobject INDEXED BY sobject_by_deletion WHERE \(date) IS NOT NULL" }
    private static var select: String {
        """
        SELECT kid, json_extract(attributes, '$.name') AS name, acct_id, group_id,
            json_extract(attributes, '$.scheduled_deletion') AS deletion
        """
    }

    /// An SQL condition on a row of `sobject` that does not read its JSON.
    static var isPending: String { "(sobject.rowid IN (SELECT rowid FROM \(scheduled)))" }

    /// `!Sobject.isDeleted` in SQL. With `sobject_by_facts`, it reads only the JSON of disabled objects.
    package static var isNotDeleted: String {
        """
        (json_extract(attributes, '$.enabled') IS NOT 0 OR \(date) IS NULL
            OR json_extract(attributes, '$.scheduled_deletion.keeps_object') IS 1)
        """
    }

    /// An SQL condition on a row of `sobject`: it has a secret value that is not deleted.
    package static var hasSecret: String { "(sealed_value IS NOT NULL AND \(date) IS NULL)" }

    /// All scheduled deletions, the earliest first.
    package static func all(in db: Database) throws -> [Entry] {
        try Row.fetchAll(db, sql: "\(select) FROM \(scheduled) ORDER BY \(date)").map(Entry.init)
    }

    package static func due(at time: Timestamp, limit: Int, in db: Database) throws -> [Entry] {
        let statement = try db.cachedStatement(
            sql: "\(select) FROM \(scheduled) AND \(date) <= strftime('%Y%m%dT%H%M%SZ', ?, 'unixepoch') LIMIT ?")
        return try Row.fetchAll(statement, arguments: [time.seconds, limit]).map(Entry.init)
    }

    package static func isEmpty(in db: Database) throws -> Bool {
        try Int.fetchOne(db, sql: "SELECT 1 FROM \(scheduled) LIMIT 1") == nil
    }

    /// The time up to which a server has counted the waiting periods; nil in the data of earlier releases.
    package static func countedTime(in db: Database) throws -> Int64? {
        let sql: String = "SELECT CAST(value AS TEXT) FROM setting WHERE name = ?"
        return try String.fetchOne(db, sql: sql, arguments: [clockSetting]).flatMap { Int64($0) }
    }

    package static func setCountedTime(_ time: Int64, in db: Database) throws {
        try db.execute(
            sql: """
                INSERT INTO setting (name, value) VALUES (?, CAST(? AS BLOB))
                ON CONFLICT DO UPDATE SET value = excluded.value
                """, arguments: [clockSetting, String(time)])
    }

    /// - Returns: the changed entry; nil if the deletion was cancelled, or is not before `date`.
    package static func postpone(_ entry: Entry, to date: Timestamp, in db: Database) throws -> Entry? {
        guard var record = try KeyStore.find(kid: entry.kid, account: entry.account, orDeleted: true, in: db),
            let deletion = record.object.scheduledDeletion, deletion.date < date
        else { return nil }
        record.object.scheduledDeletion?.date = date
        // Only the date changes. Writing the whole object would store a state that a wrong clock has caused.
        try db.execute(
            sql: "UPDATE sobject SET attributes = json_set(attributes, '$.scheduled_deletion', json(?)) WHERE kid = ?",
            arguments: [try StoredJSON.text(record.object.scheduledDeletion), entry.kid])
        var changed = entry
        changed.date = date
        return changed
    }
}
