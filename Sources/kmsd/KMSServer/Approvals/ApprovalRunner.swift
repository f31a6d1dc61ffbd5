internal import FortanixAPI
internal import FoundationEssentials
internal import GRDB
internal import HTTPTypes
internal import Hummingbird
internal import KMSModel
internal import KMSStore
internal import KMSSupport

/// Runs approved requests.
///
/// Once, when the requester asks for the result: as the requester, with the rights that the requester has then. A
/// result that holds a secret is never stored. Any other is kept, sealed, until the approval request is deleted or
/// expires, and is delivered again while the requester has the same permissions.
struct ApprovalRunner: Sendable {
    let core: KMSCore
    let inner: InnerRequests

    private var desk: ApprovalDesk { ApprovalDesk(core: core) }

    func result(
        _ id: String, _ authorization: String?, _ context: KMSContext, _ principal: Principal
    ) async throws -> Response {
        let start = try await core.change(by: principal, context) { db in
            let review = try desk.review(id, principal, in: db)
            try review.checkRequester(principal)
            return try begin(review, context, principal, in: db)
        }
        switch start {
        case .finished(let answer):
            return ApprovalRunner.response(answer)
        case .refused(let error):
            throw error
        case .run(let run):
            var context = context
            context.approval = run.record
            let answer = try await inner.run(run.method, run.record.operation, run.body, authorization, context)
            return ApprovalRunner.response(try await finish(run, answer, context, principal))
        }
    }

    private static func response(_ json: Secret) -> Response {
        Response(
            status: .ok, headers: [.contentType: "application/json"],
            body: .init(byteBuffer: json.withBytes { ByteBuffer(bytes: $0) }))
    }

    private struct Run: Sendable {
        var record: ApprovalRecord
        var method: HTTPRequest.Method
        var body: JSONValue?
        /// The requester's permissions before the request ran.
        var permissions: PermissionSnapshot
    }

    private enum Start: Sendable {
        case run(Run)
        /// With the answer's JSON.
        case finished(Secret)
        case refused(KMSError)
    }

    private func begin(
        _ review: ApprovalReview, _ context: KMSContext, _ principal: Principal, in db: Database
    ) throws -> (Start, AuditEvent) {
        var record = review.record
        guard record.isResultErased != true else {
            throw KMSError.forbidden(
                "The result was already delivered and was not kept, because it may hold a secret; request another approval"
            )
        }
        if let box = try ApprovalStore.sealedResult(record.id, in: db) {
            guard let needed = record.resultPermissions, try needed.isStillHeld(by: principal, in: db) else {
                throw KMSError.forbidden(
                    "Requested operation is not allowed: you have lost a permission since the request ran, or one of "
                        + "its objects was restricted or deleted; request another approval")
            }
            let secret = try core.engine.open(box, as: .approvalResult(id: record.id))
            var again = desk.event(.readAgain, part: "the answer to the approved", record, context, principal)
            again.uses = try deliveries(.readAgain, "the result", record, needed.subjects, context, principal, in: db)
            return (.finished(secret), again)
        }
        guard record.status == .approved, let method = HTTPRequest.Method(record.method) else {
            throw KMSError.badRequest(
                "The approval request is \(record.status.rawValue); only an approved one has a result")
        }
        guard try review.isSatisfied(in: db) else {
            // The policy has become stricter, or another's, since the approval.
            record.status = .pending
            try ApprovalStore.update(record, in: db)
            let lapsed = desk.event(.needsApprovals, record, context, principal)
            return (.refused(.approvalRequired), lapsed)
        }
        guard try ApprovalStore.start(record.id, in: db) else {
            throw KMSError.conflict(
                "The request was started before and its outcome is not known: see the audit log, and ask for another "
                    + "approval")
        }
        let body = try desk.body(of: record, in: db)
        try desk.eraseSecrets(ofBody: record, in: db)
        let permissions = try PermissionSnapshot(of: principal, on: subjects(record, body, principal, in: db), in: db)
        let run = Run(record: record, method: method, body: body, permissions: permissions)
        return (.run(run), desk.event(.started, part: "the approved", record, context, principal))
    }

    /// Records the outcome, and returns the JSON to deliver.
    private func finish(
        _ run: Run, _ answer: InnerRequests.Answer, _ context: KMSContext, _ principal: Principal
    ) async throws -> Secret {
        let kind: ResultKind = answer.status >= 400 ? .use : ResultKind(run.record.operation, body: run.body)
        var output: JSONValue?
        // The output names the keys that were used or created. Elsewhere, a "name" is not that of a key.
        if kind != .secret, run.record.operation.hasPrefix("/crypto/"), case .json(let bytes) = answer.body {
            output = try JSONDecoder().decode(JSONValue.self, from: Data(bytes))
        }
        var text = answer.json
        if kind == .secret { text.add("delivered_once", raw: Array("true".utf8)) }
        let json = Secret(text.finish())
        try await core.change { [output] db in
            var record = run.record
            if answer.status >= 400 { record.status = .failed }
            let used = try run.permissions.subjects.union(subjects(record, output, principal, in: db))
            if kind == .secret {
                record.isResultErased = true
            } else {
                var needed = try PermissionSnapshot(of: principal, on: used, in: db)
                // A change can itself restrict or delete its object.
                needed.add(kind == .change ? run.permissions.roles : run.permissions)
                record.resultPermissions = needed
                try ApprovalStore.setResult(
                    record.id, core.engine.seal(json, as: .approvalResult(id: record.id)), in: db)
            }
            try ApprovalStore.update(record, in: db)
            var event = desk.event(.gotStatus, part: "\(answer.status) from the approved", record, context, principal)
            let part = kind == .secret ? "the secret result" : "the result"
            event.uses = try deliveries(.received, part, record, used, context, principal, in: db)
            return ((), event)
        }
        return json
    }

    /// What the path and a body name now, with the groups. A name can mean another key than when the request was filed.
    private func subjects(
        _ record: ApprovalRecord, _ body: JSONValue?, _ principal: Principal, in db: Database
    ) throws -> Set<ApprovalRecord.Subject> {
        let draft = ApprovalDraft(operation: record.operation, method: record.method, body: body)
        let found = try ApprovalSubjects(draft, of: principal, core.guardedGroups, in: db)
        return found.subjects.union(found.groups.map { ApprovalRecord.Subject(group: $0) })
    }

    /// The records of a delivery in the history of each key.
    private func deliveries(
        _ verb: AuditVerb, _ part: String, _ record: ApprovalRecord, _ subjects: Set<ApprovalRecord.Subject>,
        _ context: KMSContext,
        _ principal: Principal, in db: Database
    ) throws -> [AuditEvent] {
        guard record.status != .failed else { return [] }
        let event = desk.event(verb, part: "\(part) of approval request \(record.id) for", record, context, principal)
        return try subjects.compactMap(\.sobject).sorted().compactMap { kid -> AuditEvent? in
            try KeyStore.find(kid: kid, account: record.acctID, orDeleted: true, in: db).map { event.about($0.object) }
        }
    }
}
