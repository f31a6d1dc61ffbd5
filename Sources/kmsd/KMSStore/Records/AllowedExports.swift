// SPDX-License-Identifier: Apache-2.0
package import FortanixAPI
package import GRDB
package import KMSModel

/// The keys that got EXPORT from `kmsd allow-export`, and when that expires.
///
/// The setting has a line for each key, with its ID and the Unix time. The time is absolute, so neither a restart nor a
/// restore extends it.
package struct AllowedExports: Sendable {
    /// The expiry by key ID. It is nil for a key that an earlier release has made exportable, on which an agent may rely.
    package var ends: [String: Timestamp?] = [:]

    /// The seconds for which an approved request that has started may still be running.
    private static var runSeconds: Int64 { 60 }

    package init(in db: Database) throws {
        for line in try SettingStore.value(.allowedExports, in: db)?.split(separator: UInt8(ascii: "\n")) ?? [] {
            let fields: [String] = line.split(separator: UInt8(ascii: " ")).map { String(decoding: $0, as: UTF8.self) }
            guard let kid = fields.first else { continue }
            ends.updateValue(fields.dropFirst().first.map(Self.time), forKey: kid)
        }
    }

    private static func time(_ text: String) -> Timestamp { Timestamp(seconds: Int64(text) ?? 0) }

    package func store(in db: Database) throws {
        guard !ends.isEmpty else { return try SettingStore.remove(.allowedExports, in: db) }
        let lines: [String] = ends.map { kid, end in end.map { "\(kid) \($0.seconds)" } ?? kid }
        try SettingStore.set(.allowedExports, Array(lines.joined(separator: "\n").utf8), in: db)
    }

    /// A copy or successor that inherits EXPORT from such a key also inherits its expiry.
    package static func inherit(from parent: String, to key: Sobject, in db: Database) throws {
        guard key.keyOps.contains(.export), let kid = key.kid else { return }
        var allowed: AllowedExports = try AllowedExports(in: db)
        guard let end = allowed.ends[parent] else { return }
        allowed.ends.updateValue(end, forKey: kid)
        try allowed.store(in: db)
    }

    /// The IDs of the keys that must lose EXPORT.
    package func expired(in db: Database) throws -> [String] {
        let now: Timestamp = .now
        let due: [String: Timestamp] = ends.compactMapValues { $0 }.filter { $0.value <= now }
        guard !due.isEmpty else { return [] }
        let requests: [String: Timestamp] = try Self.openRequests(in: db)
        return due.filter { !Self.isAwaited(since: requests[$0.key], end: $0.value) }.map(\.key)
    }

    package enum Standing: Sendable { case unlimited, open, expired }

    /// What limits one key's EXPORT. It reads only that line, because a migration asks this for each key.
    package static func standing(of kid: String, in db: Database) throws -> Standing {
        let sql: String = """
            SELECT CAST(substr(lines, instr(lines, ?1) + length(?1), 20) AS INTEGER)
            FROM (SELECT CAST(value AS TEXT) AS lines FROM setting WHERE name = ?2) WHERE instr(lines, ?1) > 0
            """
        guard
            let seconds = try Int64.fetchOne(
                db, sql: sql, arguments: [kid + " ", SettingStore.Name.allowedExports.rawValue])
        else { return .unlimited }
        let end = Timestamp(seconds: seconds)
        guard end <= .now else { return .open }
        return isAwaited(since: try openRequests(in: db)[kid], end: end) ? .open : .expired
    }

    /// Approvers may need more than a day. A later request does not keep the key exportable, or it could stay so for ever.
    private static func isAwaited(since request: Timestamp?, end: Timestamp) -> Bool {
        guard let request else { return false }
        return request < end
    }

    /// The time of the oldest approval request that can still export a key, by key ID.
    private static func openRequests(in db: Database) throws -> [String: Timestamp] {
        var oldest: [String: Timestamp] = [:]
        for account in try AccountStore.ids(in: db) {
            try ApprovalStore.forEach(account: account, in: db) { record in
                let path: Substring = record.operation.prefix { $0 != "?" }
                guard record.status != .denied, path.hasSuffix("/export") || path.hasSuffix("/wrapkey") else { return }
                if let start = try ApprovalStore.startTime(record.id, in: db),
                    start.seconds < Timestamp.now.seconds - runSeconds
                {
                    return
                }
                // The newest request comes first.
                for kid in record.subjects.compactMap(\.sobject) { oldest[kid] = record.createdAt }
            }
        }
        return oldest
    }
}
