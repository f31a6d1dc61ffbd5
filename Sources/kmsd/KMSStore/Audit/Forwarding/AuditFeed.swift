// SPDX-License-Identifier: Apache-2.0
package import GRDB

/// Reads the stored audit log in order, from the database or from the archives, and stores how far it was forwarded.
///
/// The position is in the database, so that a restore brings back the position that belongs to its log.
package struct AuditFeed: Sendable {
    package enum Item: Sendable {
        case record(sequence: Int64, json: [UInt8])
        /// Records that can no longer be read.
        case gap(ClosedRange<Int64>, reason: String)

        package var lastSequence: Int64 {
            switch self {
            case .record(let sequence, _): sequence
            case .gap(let range, _): range.upperBound
            }
        }
    }

    private static var batchSize: Int { 1_000 }

    private let database: any DatabaseWriter
    private let folder: ArchiveFolder

    package init(database: any DatabaseWriter, folder: ArchiveFolder) {
        (self.database, self.folder) = (database, folder)
    }

    /// The last record that was forwarded. At first, that is the one before the oldest in the database.
    package func storedPosition() throws -> Int64 {
        try database.read { db in
            let stored = try SettingStore.value(.auditForwarded, in: db).flatMap {
                Int64(String(decoding: $0, as: UTF8.self))
            }
            if let stored, stored >= 0, stored <= (try AuditStore.head(in: db)?.count ?? 0) { return stored }
            return try AuditStore.link(in: db)?.removed.sequence ?? 0
        }
    }

    /// After a power cut the position may be older, which only repeats records.
    package func store(position: Int64) throws {
        try database.writeWithoutTransaction { db in
            try KMSDatabase.withoutFlush(db) {
                try db.inTransaction(.immediate) {
                    try SettingStore.set(.auditForwarded, Array(String(position).utf8), in: db)
                    return .commit
                }
            }
        }
    }

    /// Passes on the next batch of the database, or the rest of one archive. No transaction is open while `deliver` runs.
    ///
    /// - Returns: whether more records are likely to be waiting.
    package func read(after position: Int64, _ deliver: ([Item]) throws -> Void) throws -> Bool {
        var items: [Item] = []
        var firstInDatabase: Int64 = position + 1
        try database.read { db in
            firstInDatabase = (try AuditStore.link(in: db)?.removed.sequence ?? 0) + 1
            guard firstInDatabase <= position + 1 else { return }
            try AuditStore.forEach(after: position, through: .max, most: Self.batchSize, in: db) { sequence, json, _ in
                let expected: Int64 = (items.last?.lastSequence ?? position) + 1
                if sequence > expected {
                    items.append(.gap(expected...sequence - 1, reason: "the database lacks them; run kmsd verify"))
                }
                items.append(.record(sequence: sequence, json: Array(json)))
            }
        }
        guard firstInDatabase <= position + 1 else {
            try readArchive(position + 1...firstInDatabase - 1, deliver)
            return true
        }
        if !items.isEmpty { try deliver(items) }
        return items.count >= Self.batchSize
    }

    private func readArchive(_ wanted: ClosedRange<Int64>, _ deliver: ([Item]) throws -> Void) throws {
        let archives: [ArchiveFolder.Archive] = try folder.archives()
        let nextArchive: Int64 = archives.first { $0.first > wanted.lowerBound }?.first ?? .max
        let last: Int64 = min(wanted.upperBound, nextArchive - 1)
        var next: Int64 = wanted.lowerBound
        var items: [Item] = []
        var reason: String = "their archive was deleted"
        if let archive = archives.last(where: { $0.first <= wanted.lowerBound }) {
            var sequence: Int64 = archive.first - 1
            do {
                _ = try ArchiveReader.read(archive.path) { line in
                    guard case .record(let json) = line else { return }
                    sequence += 1
                    guard sequence == next, sequence <= last else { return }
                    items.append(.record(sequence: sequence, json: Array(json)))
                    next += 1
                    guard items.count == Self.batchSize else { return }
                    try deliver(items)
                    items = []
                }
            } catch let error as StartError where error.cause == .data {
                // Any other failure may pass, so it is retried.
                reason = "their archive is damaged"
            }
        }
        if next <= last { items.append(.gap(next...last, reason: reason)) }
        if !items.isEmpty { try deliver(items) }
    }
}
