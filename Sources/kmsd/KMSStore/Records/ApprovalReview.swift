package import FortanixAPI
package import GRDB

/// An approval request beside the policies of its groups as they are now.
package struct ApprovalReview: Sendable {
    package private(set) var record: ApprovalRecord
    /// A group that has none any more, or is gone, is content.
    private let policies: [ApprovalPolicy]
    /// The apps whose vote is suspended.
    private let suspended: Set<String>

    package init(_ record: ApprovalRecord, in db: Database) throws {
        self.record = record
        suspended = try SuspendedVotes.apps(in: db)
        policies = try record.groups.compactMap {
            try GroupStore.find(id: $0, account: record.acctID, in: db)?.approvalPolicy
        }
    }

    package var reviewerIDs: Set<String> { Set(policies.flatMap(\.approvers)).subtracting(suspended) }

    /// Each once.
    package var reviewers: [Creator] {
        var seen: Set<String> = []
        return policies.flatMap(\.reviewers).filter { seen.insert($0.id ?? "").inserted }
    }

    /// Only the votes of approvers who can still vote are counted.
    package func isSatisfied(in db: Database) throws -> Bool {
        let votes = try ApproverStore.able(record.approvals, account: record.acctID, in: db)
        return policies.allSatisfy { $0.isSatisfied(by: votes) }
    }

    package func isVisible(to principal: Principal) -> Bool {
        record.requester.id == principal.id || reviewerIDs.contains(principal.id)
    }

    /// - Throws: 403 for those who only decide.
    package func checkRequester(_ principal: Principal) throws(KMSError) {
        guard record.requester.id == principal.id else {
            throw .forbidden("Requested operation is not allowed: only the requester may do this")
        }
    }

    /// One vote each, the requester's too when the policy names the requester.
    package mutating func approve(as principal: Principal, in db: Database) throws {
        if !record.approvals.contains(principal.id) { record.approvers.append(principal.creator) }
        if try isSatisfied(in: db) { record.status = .approved }
    }

    mutating func withdrawVote(of id: String, in db: Database) throws {
        record.approvers.removeAll { $0.id == id }
        if try !isSatisfied(in: db) { record.status = .pending }
    }

    package mutating func deny(as principal: Principal) {
        record.denier = principal.creator
        record.status = .denied
    }
}

extension ApprovalPolicy {
    /// As the API names users and apps.
    package var reviewers: [Creator] {
        switch self {
        case .user(let id): [Creator(user: id)]
        case .app(let id): [Creator(app: id)]
        case .quorum(_, let members): members.flatMap(\.reviewers)
        }
    }
}
