internal import FortanixAPI
internal import FoundationEssentials
internal import GRDB
internal import Hummingbird
internal import KMSStore
internal import KMSSupport

/// What everything about approval requests needs: to find one, to show it, to tell the audit log of it.
struct ApprovalDesk: Sendable {
    let core: KMSCore

    /// Only the requester and those who decide know of a request: its body may tell what others must not know.
    func review(_ id: String, _ principal: Principal, in db: Database) throws -> ApprovalReview {
        guard let record = try ApprovalStore.find(id: id, account: principal.acctID, in: db) else {
            throw KMSError.noSuchApproval
        }
        let review = try ApprovalReview(record, in: db)
        guard review.isVisible(to: principal) else { throw KMSError.noSuchApproval }
        return review
    }

    func answer(_ review: ApprovalReview, to principal: Principal, in db: Database) throws -> ApprovalResponse {
        let record = review.record
        let startedAt = try ApprovalStore.startTime(record.id, in: db)
        let isOpen = startedAt == nil && record.status != .denied
        let isReviewer = review.reviewerIDs.contains(principal.id)
        let shown = try body(of: record, in: db).map { ApprovalBody.redacted($0, keepingInputs: isOpen && isReviewer) }
        var answer = ApprovalResponse(record, body: shown, reviewers: review.reviewers)
        answer.requesterName = try ApprovalStore.requesterName(record, in: db)
        answer.startedAt = startedAt
        if isOpen ? ResultKind(record.operation, body: shown) == .secret : record.isResultErased == true {
            answer.deliveredOnce = true
        }
        let details = try ApprovalDetails(review, body: shown, in: db)
        answer.approversWithAssignedPassword = try details.approversWithAssignedPassword()
        answer.names = try details.names(forReviewer: isReviewer)
        guard isReviewer else { return answer }
        answer.policies = try details.policies()
        if isOpen { answer.current = try details.currentValues() }
        return answer
    }

    /// Removes the secrets from the stored body of a request that cannot run any more.
    func eraseSecrets(ofBody record: ApprovalRecord, in db: Database) throws {
        guard let body = try body(of: record, in: db) else { return }
        let json = Secret(try JSONEncoder().encode(ApprovalBody.redacted(body)))
        try ApprovalStore.setBody(record.id, try core.engine.seal(json, as: .approvalBody(id: record.id)), in: db)
    }

    func body(of record: ApprovalRecord, in db: Database) throws -> JSONValue? {
        try ApprovalStore.sealedBody(record.id, in: db).map { box in
            try decode(JSONValue.self, try core.engine.open(box, as: .approvalBody(id: record.id)))
        }
    }

    func decode<Value: Decodable>(_ type: Value.Type, _ secret: Secret) throws -> Value {
        try secret.withBytes { try JSONDecoder().decode(type, from: Data($0)) }
    }

    /// - Parameter part: the words between the verb and the request.
    func event(
        _ verb: AuditVerb, part: String? = nil, _ record: ApprovalRecord, _ context: KMSContext, _ principal: Principal
    ) -> AuditEvent {
        let path = record.operation.prefix { $0 != "?" }
        let subject = [part, "\(record.method) \(path)"].compactMap { $0 }.joined(separator: " ")
        return AuditEvent(
            .administrative, verb.message(by: principal, subject, detail: record.digest), by: principal, context
        ).about(.approvalRequest, record.id, named: nil, groups: record.groups)
    }
}

extension KMSError {
    static var noSuchApproval: KMSError { notFound("approval request does not exist") }
}
