internal import FortanixAPI
internal import FoundationEssentials
internal import GRDB
internal import HTTPTypes
internal import Hummingbird
internal import KMSModel
internal import KMSStore
internal import KMSSupport

/// /sys/v1/approval_requests: requests that need approvals are filed, approved or denied, and run.
struct ApprovalController {
    let core: KMSCore
    let inner: InnerRequests

    private var desk: ApprovalDesk { ApprovalDesk(core: core) }

    /// Below which requests can need an approval.
    private static var paths: [String] {
        ["/crypto/v1/", "/sys/v1/groups/", "/sys/v1/plugins/", "/sys/v1/apps/", "/sys/v1/users/"]
    }
    private static var path: String { "/sys/v1/approval_requests" }
    /// In bytes. Many requests with their bodies are kept for days and come together in one list.
    private static var longestBody: Int { 65_536 }

    func addRoutes(to routes: RouteTable) {
        let path = ApprovalController.path
        routes.on(.post, path) { request, context, principal in
            try await create(try await request.json(ApprovalDraft.self), context, principal)
        }
        routes.on(.get, path) { request, _, principal in try await list(Query(request), principal) }
        routes.on(.get, path + "/:id") { _, context, principal in
            let id = id(context)
            return try .json(
                try await core.pool.read { db in
                    let review = try desk.review(id, principal, in: db)
                    return try desk.answer(review, to: principal, in: db)
                })
        }
        routes.on(.post, path + "/:id/approve") { _, context, principal in
            try await decide(.approved, context, principal) { review, db in try review.approve(as: principal, in: db) }
        }
        routes.on(.post, path + "/:id/deny") { _, context, principal in
            try await decide(.denied, context, principal) { review, _ in review.deny(as: principal) }
        }
        routes.on(.post, path + "/:id/result") { request, context, principal in
            try await ApprovalRunner(core: core, inner: inner)
                .result(id(context), request.authorization, context, principal)
        }
        routes.on(.delete, path + "/:id") { _, context, principal in try await delete(context, principal) }
    }

    // MARK: Filing

    private func create(
        _ draft: ApprovalDraft, _ context: KMSContext, _ principal: Principal
    ) async throws -> Response {
        let method = try ApprovalController.method(draft)
        let description = try FieldRules.description(draft.description)
        let id = newID()
        let sealed = try draft.body.map { body in
            let bytes = try JSONEncoder().encode(body)
            guard bytes.count <= ApprovalController.longestBody else {
                throw KMSError(
                    .contentTooLarge,
                    "Field \"body\" has \(bytes.count) bytes; the maximum for an approval request is "
                        + "\(ApprovalController.longestBody)")
            }
            return try core.engine.seal(Secret(bytes), as: .approvalBody(id: id))
        }
        let answer = try await core.change(by: principal, context) { [core] db in
            try ApprovalStore.deleteExpired(in: db)
            let subjects = try ApprovalSubjects(draft, of: principal, core.guardedGroups, in: db)
            let groups = subjects.groups.intersection(core.guardedGroups.all).sorted()
            guard !groups.isEmpty else {
                throw KMSError.badRequest(
                    "No object that you can see in this request needs an approval; send the request directly")
            }
            var record = ApprovalRecord(
                id: id, acctID: principal.acctID, requester: principal.creator, method: method.rawValue,
                operation: draft.operation, description: description,
                subjects: subjects.subjects.sorted { $0.id ?? "" < $1.id ?? "" }, groups: groups, createdAt: .now)
            record.digest = ApprovalBody.digest(of: draft.operation, draft.body) {
                try? core.engine.digest(Data($0), .sha256)
            }
            try ApprovalStore.insert(record, sealedBody: sealed, in: db)
            let review = try ApprovalReview(record, in: db)
            let verb =
                principal.isUserOrAdministrative ? AuditVerb.askedForApproval : .requestedApproval
            let event = desk.event(verb, record, context, principal)
            return (try desk.answer(review, to: principal, in: db), event)
        }
        return try .json(answer, status: .created)
    }

    /// - Throws: `KMSError` 400 for requests that are none or that no approval could be for.
    private static func method(_ draft: ApprovalDraft) throws(KMSError) -> HTTPRequest.Method {
        let method = HTTPRequest.Method(draft.method.uppercased())
        guard let method, [.get, .post, .put, .patch, .delete].contains(method) else {
            throw .badRequest("Field \"method\" must be one of GET, POST, PUT, PATCH, DELETE")
        }
        guard paths.contains(where: draft.operation.hasPrefix),
            draft.operation.utf8.count <= 2048, draft.operation.utf8.allSatisfy({ (0x21...0x7E).contains($0) })
        else {
            throw .badRequest(
                "Field \"operation\" must begin with one of \(paths.joined(separator: ", ")): /crypto/v1/sign for example"
            )
        }
        return method
    }

    // MARK: Looking

    private func list(_ query: Query, _ principal: Principal) async throws -> Response {
        let requester = query.text("requester")?.lowercased()
        let reviewer = query.text("reviewer")?.lowercased()
        let subject = query.text("subject")?.lowercased()
        let status = try query.value("status", as: ApprovalRecord.Status.self)
        let page = try query.page()
        let ids = try await core.pool.read { db in
            var ids: [String] = []
            try ApprovalStore.forEach(account: principal.acctID, in: db) { record in
                let fits =
                    (requester ?? record.requester.id) == record.requester.id
                    && (status ?? record.status) == record.status
                    && (subject.map { id in record.subjects.contains { $0.id == id } } ?? true)
                guard fits else { return }
                let review = try ApprovalReview(record, in: db)
                guard review.isVisible(to: principal), reviewer.map(review.reviewerIDs.contains) ?? true else { return }
                ids.append(record.id)
            }
            return ids
        }
        let shown = ids.dropFirst(page.offset).prefix(page.limit)
        return try await .list(of: shown, core.pool) { id, db -> ApprovalResponse? in
            guard let record = try ApprovalStore.find(id: id, account: principal.acctID, in: db) else { return nil }
            let review = try ApprovalReview(record, in: db)
            return review.isVisible(to: principal) ? try desk.answer(review, to: principal, in: db) : nil
        }
    }

    private func id(_ context: KMSContext) -> String { context.parameters.get("id")?.lowercased() ?? "" }

    // MARK: Deciding

    private func decide(
        _ verb: AuditVerb, _ context: KMSContext, _ principal: Principal,
        _ body: @escaping @Sendable (inout ApprovalReview, Database) throws -> Void
    ) async throws -> Response {
        let id = id(context)
        let answer = try await core.change(by: principal, context) { db in
            guard try !SuspendedVotes.contains(principal.id, in: db) else {
                throw KMSError.forbidden(
                    "Requested operation is not allowed: the app's vote is suspended, because its API key was replaced "
                        + "without approval; have a new key approved, or set the previous key again")
            }
            var review = try desk.review(id, principal, in: db)
            guard review.reviewerIDs.contains(principal.id) else {
                throw KMSError.forbidden("Requested operation is not allowed: others decide on this approval request")
            }
            guard try ApproverStore.withAssignedPassword([principal.id], account: principal.acctID, in: db) == nil
            else {
                throw KMSError.forbidden(
                    "Requested operation is not allowed: an administrator chose your password, so you cannot vote; "
                        + "change it with `kmsctl password` or in the console, and vote again")
            }
            // The requester may have gone, and must not leave a request that can still run.
            let isUnused = try review.record.status == .approved && ApprovalStore.startTime(id, in: db) == nil
            guard review.record.status == .pending || (isUnused && verb == .denied) else {
                throw KMSError.badRequest("The approval request is already \(review.record.status.rawValue)")
            }
            try body(&review, db)
            try ApprovalStore.update(review.record, in: db)
            if review.record.status == .denied { try desk.eraseSecrets(ofBody: review.record, in: db) }
            return (try desk.answer(review, to: principal, in: db), desk.event(verb, review.record, context, principal))
        }
        return try .json(answer)
    }

    private func delete(_ context: KMSContext, _ principal: Principal) async throws -> Response {
        let id = id(context)
        try await core.change(by: principal, context) { db in
            let review = try desk.review(id, principal, in: db)
            try review.checkRequester(principal)
            try ApprovalStore.delete(id, in: db)
            let verb =
                principal.isUserOrAdministrative
                ? AuditVerb.deletedRequest : .withdrewRequest
            return ((), desk.event(verb, review.record, context, principal))
        }
        return .noContent
    }
}
