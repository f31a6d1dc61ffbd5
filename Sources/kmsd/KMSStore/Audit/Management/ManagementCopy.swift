// SPDX-License-Identifier: Apache-2.0
internal import GRDB
internal import KMSModel

/// Copies the management records of one archive to `ManagementStore`.
///
/// It reads the archive, not the audit table, so that the archives of earlier releases take the same way. It copies only
/// what continues the chain, and records each gap: after the archive's deletion, nothing else would show it.
struct ManagementCopy {
    private typealias Record = (number: Int64, json: [UInt8])

    /// The refusals of one app or user that are copied for each day. A stolen credential must not fill the disk for years.
    static var maxDailyRefusals: Int { 100 }
    /// The records of one transaction, and the limit for a part of a damaged archive.
    private static var batchSize: Int { 1_000 }

    private let archiver: AuditArchiver
    /// The last record to examine.
    private let end: Int64
    /// The last record that was examined.
    private var position: Int64
    private var part: ArchivePart = ArchivePart(after: AuditLink.Mark())
    /// The management records of `part`.
    private var unverified: [Record] = []
    private var verified: [Record] = []
    private var gaps: [ClosedRange<Int64>] = []

    init(_ archiver: AuditArchiver, after position: Int64, through end: Int64) {
        self.archiver = archiver
        self.position = position
        self.end = end
    }

    /// - Parameter path: nil if the archive is missing.
    mutating func run(archive path: String?) throws {
        do {
            if let path { _ = try ArchiveReader.read(path) { try take($0) } }
        } catch let error as StartError where error.cause == .data {
            // The rest of a damaged archive is a gap.
        }
        skip(through: end)
        try commit()
    }

    private mutating func take(_ line: ArchiveLine) throws {
        switch line {
        case .record(let json):
            part.append(json, archiver.chain)
            guard part.count <= Self.batchSize, AuditKind(json: json) == .management else { return }
            unverified.append((part.sequence, Array(json)))
        case .mark(let mark):
            let isNew: Bool = position < mark.sequence && mark.sequence <= end
            if isNew, part.ends(at: mark), part.count <= Self.batchSize {
                skip(through: part.begin.sequence)
                let copied: Int64 = position
                verified += unverified.filter { $0.number > copied }
                position = mark.sequence
            }
            unverified = []
            part = ArchivePart(after: mark)
            if verified.count >= Self.batchSize { try commit() }
        }
    }

    private mutating func skip(through last: Int64) {
        guard last > position else { return }
        gaps.append(position + 1...last)
        position = last
    }

    private mutating func commit() throws {
        let records: [(number: Int64, record: UnsettledRecord)] = verified.compactMap { number, json in
            UnsettledRecord(json: json).map { (number, $0) }
        }
        let chain: AuditChain = archiver.chain
        try archiver.database.write { db in
            var link: AuditLink = try archiver.link(in: db)
            var refusals: DailyRefusals = DailyRefusals(db: db)
            for (number, record) in records where try refusals.admits(record) {
                let value: [UInt8] = chain.value(ofCopy: record.json, number: number, after: link.management.last.chain)
                link.management.last = AuditLink.Mark(sequence: number, chain: value)
                try ManagementStore.insert(record, as: link.management.last, in: db)
            }
            link.management.copied = position
            try AuditStore.setLink(chain.sealed(link), in: db)
            if !gaps.isEmpty { try chain.append(gaps.map(Self.event(ofGap:)), in: db) }
        }
        verified = []
        gaps = []
    }

    private static func event(ofGap gap: ClosedRange<Int64>) -> AuditEvent {
        var event: AuditEvent = AuditEvent(
            system: "The management records among the audit records \(gap.lowerBound) to \(gap.upperBound) cannot be "
                + "searched, because their archive is missing, damaged or changed")
        event.severity = .error
        return event
    }
}

/// Applies `ManagementCopy.maxDailyRefusals` during one transaction.
private struct DailyRefusals {
    let db: Database
    /// By day and actor.
    var counts: [Int64: [String: Int]] = [:]

    mutating func admits(_ record: UnsettledRecord) throws -> Bool {
        guard let actor = record.traits.actor, record.traits.severity != AuditEvent.Severity.info.rawValue else {
            return true
        }
        let day: Int64 = UsageUnit.day.start(of: UsageTally.possible(record.time.seconds))
        let count: Int = try counts[day]?[actor] ?? ManagementStore.refusals(of: actor, on: day, in: db)
        counts[day, default: [:]][actor] = count + 1
        return count < ManagementCopy.maxDailyRefusals
    }
}
