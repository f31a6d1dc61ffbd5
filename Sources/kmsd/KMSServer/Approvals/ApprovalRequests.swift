internal import FortanixAPI
internal import KMSModel
internal import KMSStore

/// POST /sys/v1/approval_requests.
struct ApprovalDraft: Decodable, Sendable {
    /// Path and query.
    var operation: String
    var method: String
    var body: JSONValue?
    var description: String?
}

/// An approval request as the API answers it.
struct ApprovalResponse: Encodable, Sendable {
    var requestID: String
    var requester: Creator
    /// Whoever decides must know who asks, also those who see no other users.
    var requesterName: String?
    var createdAt: Timestamp
    var acctID: String
    var operation: String
    var method: String
    var body: JSONValue?
    var approvers: [Creator]
    var denier: Creator?
    var status: ApprovalRecord.Status
    /// Who may approve.
    var reviewers: [Creator]
    var subjects: [ApprovalRecord.Subject]
    var description: String?
    var digest: String?
    var expiry: Timestamp
    /// When the approved request was run; nil: it was not.
    var startedAt: Timestamp?
    /// True if the result can be read only once.
    var deliveredOnce: Bool?
    var approversWithAssignedPassword: [String]?
    // Only reviewers get these. See `ApprovalDetails`.
    var names: [String: String]?
    var policies: [String: ApprovalPolicy]?
    var current: [String: JSONValue]?

    enum CodingKeys: String, CodingKey {
        case requestID = "request_id"
        case requester
        case requesterName = "requester_name"
        case createdAt = "created_at"
        case acctID = "acct_id"
        case operation, method, body, approvers, denier, status, reviewers, subjects, description, digest, expiry
        case startedAt = "started_at"
        case deliveredOnce = "delivered_once"
        case approversWithAssignedPassword = "approvers_with_assigned_password"
        case names, policies, current
    }

    init(_ record: ApprovalRecord, body: JSONValue?, reviewers: [Creator]) {
        requestID = record.id
        requester = record.requester
        createdAt = record.createdAt
        acctID = record.acctID
        operation = record.operation
        method = record.method
        self.body = body
        approvers = record.approvers
        denier = record.denier
        status = record.status
        self.reviewers = reviewers
        subjects = record.subjects
        description = record.description
        digest = record.digest
        expiry = record.expiry
    }
}
