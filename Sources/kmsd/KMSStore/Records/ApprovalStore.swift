package import FortanixAPI
internal import FoundationEssentials
package import GRDB
package import KMSModel

/// A request that waits for approvals, without its body and its answer, which are sealed beside it.
package struct ApprovalRecord: Codable, Sendable {
    package enum Status: String, WireEnum {
        case pending = "PENDING"
        case approved = "APPROVED"
        case denied = "DENIED"
        /// It was approved and run, and the answer is a refusal.
        case failed = "FAILED"
    }

    /// What the request is about: one of the fields is there.
    package struct Subject: Codable, Sendable, Hashable {
        package var sobject: String?
        package var group: String?
        package var plugin: String?
        package var app: String?
        package var user: String?

        package init(
            sobject: String? = nil, group: String? = nil, plugin: String? = nil, app: String? = nil, user: String? = nil
        ) {
            (self.sobject, self.group, self.plugin, self.app, self.user) = (sobject, group, plugin, app, user)
        }

        package var id: String? { sobject ?? group ?? plugin ?? app ?? user }
    }

    /// Seconds from the making of a request to the end of everything about it.
    static var lifetime: Int64 { 7 * 86_400 }

    package var id: String
    package var acctID: String
    package var requester: Creator
    package var method: String
    /// Path and query.
    package var operation: String
    package var description: String?
    /// What a signature would cover, as `ApprovalBody.digest` writes it.
    package var digest: String?
    package var subjects: [Subject]
    /// Those with a policy, whose approvers decide.
    package var groups: [String]
    package var approvers: [Creator] = []
    package var denier: Creator?
    package var status = Status.pending
    package var createdAt: Timestamp
    /// The permissions that the requester must still have to read the stored result.
    package var resultPermissions: PermissionSnapshot?
    /// True if the result was delivered and is not stored.
    package var isResultErased: Bool?

    package init(
        id: String, acctID: String, requester: Creator, method: String, operation: String, description: String?,
        subjects: [Subject], groups: [String], createdAt: Timestamp
    ) {
        (self.id, self.acctID, self.requester, self.createdAt) = (id, acctID, requester, createdAt)
        (self.method, self.operation, self.description) = (method, operation, description)
        (self.subjects, self.groups) = (subjects, groups)
    }

    package var expiry: Timestamp { Timestamp(seconds: createdAt.seconds + ApprovalRecord.lifetime) }

    /// Ids of those who have approved.
    var approvals: Set<String> { Set(approvers.compactMap(\.id)) }
}

extension Creator {
    package var id: String? { app ?? user }
}

package enum ApprovalStore {
    /// Open requests of one app or user.
    private static var most: Int { 100 }

    /// - Throws: `KMSError` 409 when the requester has too many open ones.
    package static func insert(_ record: ApprovalRecord, sealedBody: [UInt8]?, in db: Database) throws {
        // One that has run needed its approvers, so a requester cannot multiply those.
        let count = try Int.fetchOne(
            db, sql: "SELECT count(*) FROM approval_request WHERE requester = ? AND started_at IS NULL",
            arguments: [record.requester.id])
        guard count ?? 0 < most else {
            throw KMSError.conflict("You already have \(most) approval requests that have not run; delete some")
        }
        try db.execute(
            sql: """
                INSERT INTO approval_request
                    (request_id, acct_id, requester, created_at, expiry, status, attributes, sealed_body)
                VALUES (?, ?, ?, ?, ?, ?, ?, ?)
                """,
            arguments: [
                record.id, record.acctID, record.requester.id, record.createdAt.seconds, record.expiry.seconds,
                record.status.rawValue, try StoredJSON.text(record), sealedBody.map { Data($0) },
            ])
    }

    package static func update(_ record: ApprovalRecord, in db: Database) throws {
        try db.execute(
            sql: "UPDATE approval_request SET status = ?, attributes = ? WHERE request_id = ?",
            arguments: [record.status.rawValue, try StoredJSON.text(record), record.id])
    }

    /// After a restore, a request may have been denied or run since the backup, so it needs new votes.
    package static func withdrawAllVotes(in db: Database) throws {
        let sql = "SELECT attributes FROM approval_request WHERE started_at IS NULL AND status <> 'DENIED'"
        for var record in try String.fetchAll(db, sql: sql).map(record) where !record.approvers.isEmpty {
            record.approvers = []
            record.status = .pending
            try update(record, in: db)
        }
    }

    /// - Returns: whether this was the first start.
    package static func start(_ id: String, in db: Database) throws -> Bool {
        try db.execute(
            sql: "UPDATE approval_request SET started_at = ? WHERE request_id = ? AND started_at IS NULL",
            arguments: [Timestamp.now.seconds, id])
        return db.changesCount == 1
    }

    /// nil: it was never started.
    package static func startTime(_ id: String, in db: Database) throws -> Timestamp? {
        try Int64.fetchOne(
            db, sql: "SELECT started_at FROM approval_request WHERE request_id = ? AND started_at IS NOT NULL",
            arguments: [id]
        ).map { Timestamp(seconds: $0) }
    }

    package static func setResult(_ id: String, _ sealed: [UInt8], in db: Database) throws {
        try db.execute(
            sql: "UPDATE approval_request SET sealed_result = ? WHERE request_id = ?", arguments: [Data(sealed), id])
    }

    package static func setBody(_ id: String, _ sealed: [UInt8], in db: Database) throws {
        try db.execute(
            sql: "UPDATE approval_request SET sealed_body = ? WHERE request_id = ?", arguments: [Data(sealed), id])
    }

    package static func delete(_ id: String, in db: Database) throws {
        try db.execute(sql: "DELETE FROM approval_request WHERE request_id = ?", arguments: [id])
    }

    package static func deleteExpired(in db: Database) throws {
        try db.execute(sql: "DELETE FROM approval_request WHERE expiry <= ?", arguments: [Timestamp.now.seconds])
    }

    package static func find(id: String, account: String, in db: Database) throws -> ApprovalRecord? {
        try RowMACs.check(id, .approval, in: db)
        return try String.fetchOne(
            db, sql: "SELECT attributes FROM approval_request WHERE request_id = ? AND acct_id = ? AND expiry > ?",
            arguments: [id, account, Timestamp.now.seconds]
        ).map(record)
    }

    /// Email of the user, or name of the app, that asks. nil: it is gone.
    package static func requesterName(_ record: ApprovalRecord, in db: Database) throws -> String? {
        let sql =
            record.requester.app == nil
            ? "SELECT email FROM user WHERE user_id = ?" : "SELECT name FROM app WHERE app_id = ?"
        return try String.fetchOne(db, sql: sql, arguments: [record.requester.id])
    }

    /// Newest first.
    package static func forEach(account: String, in db: Database, _ body: (ApprovalRecord) throws -> Void) throws {
        let rows = try String.fetchCursor(
            db,
            sql: """
                SELECT attributes FROM approval_request WHERE acct_id = ? AND expiry > ?
                ORDER BY created_at DESC, request_id
                """,
            arguments: [account, Timestamp.now.seconds])
        while let row = try rows.next() { try body(record(row)) }
    }

    package static func sealedBody(_ id: String, in db: Database) throws -> [UInt8]? {
        try Data.fetchOne(
            db, sql: "SELECT sealed_body FROM approval_request WHERE request_id = ? AND sealed_body IS NOT NULL",
            arguments: [id]
        ).map(Array.init)
    }

    package static func sealedResult(_ id: String, in db: Database) throws -> [UInt8]? {
        try Data.fetchOne(
            db, sql: "SELECT sealed_result FROM approval_request WHERE request_id = ? AND sealed_result IS NOT NULL",
            arguments: [id]
        ).map(Array.init)
    }

    private static func record(_ json: String) throws -> ApprovalRecord {
        try StoredJSON.value(ApprovalRecord.self, json)
    }
}
