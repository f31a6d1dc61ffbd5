// SPDX-License-Identifier: Apache-2.0
internal import FoundationEssentials
package import GRDB
package import KMSModel

/// The copies of the archives' management records. They stay searchable, whatever happens to the archives.
///
/// A copy keeps its record's number and bytes. The copies form a second chain, whose ends `AuditLink` seals.
package enum ManagementStore {
    package static var table: String { "audit_management" }

    static func insert(_ record: UnsettledRecord, as mark: AuditLink.Mark, in db: Database) throws {
        try DirectStatement("INSERT INTO audit_management VALUES (?, ?, ?, ?, ?, ?, ?)", in: db).run(
            .integer(mark.sequence), .integer(record.time.seconds), .text(record.traits.action),
            .text(record.traits.actor), .text(record.traits.object), .utf8(record.json), .blob(mark.chain))
    }

    /// The number of an app's or user's refusals on a day.
    ///
    /// - Parameter day: its first second.
    static func refusals(of actor: String, on day: Int64, in db: Database) throws -> Int {
        try Int.fetchOne(
            db,
            sql: """
                SELECT count(*) FROM audit_management
                WHERE +actor_id = ? AND time BETWEEN ? AND ? AND json_extract(record, '$.severity') <> 'INFO'
                """,
            arguments: [actor, day, day + UsageUnit.day.rawValue - 1]) ?? 0
    }

    /// The last of the oldest copies, if all of these were written before `time`.
    ///
    /// A record that a wrong clock has dated back takes no newer one along. One from the future holds none up.
    static func last(before time: Timestamp, at now: Timestamp, limit: Int, in db: Database) throws -> AuditLink.Mark? {
        let rows: RowCursor = try Row.fetchCursor(
            db, sql: "SELECT sequence, time, chain FROM audit_management ORDER BY sequence LIMIT ?", arguments: [limit])
        var last: AuditLink.Mark?
        while let row = try rows.next(), case let written = row[1] as Int64 {
            if written > now.seconds { continue }
            guard written < time.seconds else { break }
            last = AuditLink.Mark(sequence: row[0], chain: Array(row[2] as Data))
        }
        return last
    }

    /// The time from which a search finds the management records; nil if the log is empty.
    package static func start(in db: Database) throws -> Timestamp? {
        let link: AuditLink = try AuditStore.link(in: db) ?? AuditLink()
        let isCopied: Bool = link.copyPosition >= link.removed.sequence
        let oldestCopy: Int64? = try Int64.fetchOne(
            db, sql: "SELECT time FROM audit_management WHERE sequence <= ? ORDER BY sequence LIMIT 1",
            arguments: [isCopied ? link.removed.sequence : 0])
        return try (oldestCopy ?? AuditStore.time(after: link.removed.sequence, in: db)).map { Timestamp(seconds: $0) }
    }
}

extension AuditChain {
    /// The chain value of a copy. It covers the record's number, because the numbers of the copies have gaps.
    package func value(ofCopy record: some Collection<UInt8>, number: Int64, after previous: [UInt8]) -> [UInt8] {
        var message: [UInt8] = Array("kmsd audit copy".utf8)
        withUnsafeBytes(of: number.bigEndian) { message += $0 }
        return code(message + previous + record)
    }
}
