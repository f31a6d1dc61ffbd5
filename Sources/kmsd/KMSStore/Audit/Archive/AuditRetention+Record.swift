internal import FoundationEssentials
package import GRDB

/// The database remembers the limits, so that a change is audited even if it comes with a restart.
extension AuditRetention {
    package var limits: [(setting: String, value: Int?)] {
        [
            ("audit.keep_days", keepDays), ("audit.database_megabytes", databaseMegabytes),
            ("audit.archive_days", archiveDays), ("audit.archive_megabytes", archiveMegabytes),
            ("audit.management_days", managementDays),
        ]
    }

    /// Stores these limits, and returns an audit event for each one that changed.
    package func store(in db: Database) throws -> [AuditEvent] {
        // Earlier versions did not store the limits.
        let stored = try SettingStore.value(.auditLimits, in: db).flatMap {
            try? JSONDecoder().decode([String: Int].self, from: Data($0))
        }
        let values = Dictionary(uniqueKeysWithValues: limits).compactMapValues { $0 }
        guard values != stored else { return [] }
        try SettingStore.set(.auditLimits, Array(try JSONEncoder().encode(values)), in: db)
        return limits.filter { $0.value != stored?[$0.setting] }.map { setting, value in
            let old = stored.map { AuditRetention.text($0[setting]) } ?? "unknown"
            return AuditEvent(system: "The setting \(setting) was changed from \(old) to \(AuditRetention.text(value))")
        }
    }

    package static func text(_ limit: Int?) -> String { limit.map { "\($0)" } ?? "none" }
}
