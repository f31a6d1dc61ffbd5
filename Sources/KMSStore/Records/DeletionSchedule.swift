// SPDX-License-Identifier: Apache-2.0
internal import FortanixAPI
package import GRDB
internal import KMSModel

/// The objects whose deletion is scheduled.
package enum DeletionSchedule {
    private static var date: String { "json_extract(attributes, '$.scheduled_deletion.date')" }
    private static var scheduled: String { "sobject INDEXED BY sobject_by_deletion WHERE \(date) IS NOT NULL" }
    private static var due: String { "\(scheduled) AND \(date) <= strftime('%Y%m%dT%H%M%SZ', 'now')" }

    /// An SQL condition on a row of `sobject` that does not read its JSON.
    static var isPending: String { "(sobject.rowid IN (SELECT rowid FROM \(scheduled)))" }

    package static func hasDueObjects(in db: Database) throws -> Bool {
        try Bool.fetchOne(db.cachedStatement(sql: "SELECT EXISTS (SELECT 1 FROM \(due))")) ?? false
    }

    /// Deletes up to 100 objects whose waiting period has ended, and returns an audit event for each.
    package static func deleteDueObjects(in db: Database) throws -> [AuditEvent] {
        try Row.fetchAll(db, sql: "SELECT kid, acct_id, group_id, name FROM \(due) LIMIT 100").map { row in
            try KeyStore.delete(row["kid"], in: db)
            return event(row) { "The waiting period ended, and \($0) was deleted" }
        }
    }

    /// Gives overdue objects a new waiting period. A backup may have been restored just to recover one of them.
    package static func postponeDueObjects(in db: Database) throws -> [AuditEvent] {
        let date = Timestamp(seconds: Timestamp.now.seconds + ScheduledDeletion.defaultDelay)
        return try Row.fetchAll(db, sql: "SELECT * FROM \(due)").map { row in
            var record = try KeyStore.record(row)
            record.object.scheduledDeletion?.date = date
            try KeyStore.update(record, in: db)
            return event(row) { "The overdue deletion of \($0) was postponed to \(date.rfc3339)" }
        }
    }

    private static func event(_ row: Row, message: (_ quotedName: String) -> String) -> AuditEvent {
        var event = AuditEvent(system: message((row["name"] as String).quoted))
        event.acctID = row["acct_id"]
        return event.about(row["kid"] as String, groups: [row["group_id"]])
    }
}
