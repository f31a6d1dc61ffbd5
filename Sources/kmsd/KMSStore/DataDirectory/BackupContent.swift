// SPDX-License-Identifier: Apache-2.0
internal import FoundationEssentials
package import GRDB

/// The place of a database in the history of its KMS. Backups are ordered by this, and never by a clock.
package struct BackupContent: Codable, Equatable, Sendable {
    package enum Relation {
        case continued
        /// The later database has archived the record that would tell.
        case unknown
        case diverged
    }

    /// The length of the audit log.
    package let records: Int64
    private let chain: Data
    private let accounts: [String]
    /// The number of its migrations.
    package let format: Int64
    /// The highest `position` of an object; nil for a format without positions.
    package let newestObject: Int64?
    /// The highest row number of an object. It notices a new one whose `position` is damaged.
    package let lastRow: Int64
    package let lastRevocation: Int64
    package let masterKeyID: String?

    /// Reads a database of any release.
    package init(_ db: Database) throws {
        records = try Self.records(in: db)
        chain = try Data.fetchOne(db, sql: "SELECT CAST(chain AS BLOB) FROM audit_head") ?? Data()
        accounts = try AccountStore.ids(in: db)
        format = try Self.number("SELECT count(*) FROM grdb_migrations", in: db)
        // A damaged page must not hide the rest.
        lastRow = (try? Self.number("SELECT max(rowid) FROM sobject", in: db)) ?? 0
        let hasPositions = try db.columns(in: "sobject").contains { $0.name == "position" }
        newestObject =
            hasPositions
            ? try Self.number("SELECT max(position) FROM sobject WHERE position <= \(records)", in: db) : nil
        lastRevocation = try db.tableExists("revocation") ? try Revocations.lastSequence(in: db) : 0
        masterKeyID = try DataStore.masterKeyID(in: db)
    }

    /// The database has the objects up to this `position`.
    package var position: Int64 { newestObject == nil ? -1 : records }

    /// Whether a later state has an object that this one lacks.
    package func lacksObject(of later: BackupContent) -> Bool {
        later.newestObject ?? 0 > position || later.lastRow > lastRow
    }

    package func isOfSameKMS(as other: BackupContent) -> Bool { !Set(accounts).isDisjoint(with: other.accounts) }

    /// Whether this is data of the same KMS under another master key.
    package func hasEarlierKey(than live: BackupContent) -> Bool {
        masterKeyID != live.masterKeyID && isOfSameKMS(as: live)
    }

    /// Whether another database has come from this state.
    package func relation(to later: Database) throws -> Relation {
        let length = try Self.records(in: later)
        guard try Set(accounts).isSubset(of: AccountStore.ids(in: later)), records <= length else { return .diverged }
        let source = records == length ? "audit_head" : "audit WHERE sequence = \(records)"
        guard let value = try Data.fetchOne(later, sql: "SELECT CAST(chain AS BLOB) FROM \(source)") else {
            return .unknown
        }
        return value == chain ? .continued : .diverged
    }

    private static func records(in db: Database) throws -> Int64 { try number("SELECT count FROM audit_head", in: db) }

    /// A damaged value can have any type.
    private static func number(_ query: String, in db: Database) throws -> Int64 {
        try Int64.fetchOne(db, sql: "SELECT CAST((\(query)) AS INTEGER)") ?? 0
    }
}
