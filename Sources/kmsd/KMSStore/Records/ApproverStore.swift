internal import FortanixAPI
package import GRDB

/// Which of the users and apps that approval policies name can vote.
package enum ApproverStore {
    /// Those of the ids whose users and apps can log in and whose vote is not suspended.
    static func able(_ ids: Set<String>, account: String, in db: Database) throws -> Set<String> {
        try ids.subtracting(SuspendedVotes.apps(in: db)).filter { id in
            if let app = try AppStore.find(id: id, in: db) { return app.acctID == account && app.enabled }
            return try UserStore.find(id: id, account: account, in: db)?.isActive ?? false
        }
    }

    /// The users among the IDs whose password an administrator chose; nil if there are none.
    package static func withAssignedPassword(_ ids: Set<String>, account: String, in db: Database) throws -> [String]? {
        let found = try ids.filter {
            try UserStore.find(id: $0, account: account, in: db)?.isPasswordSetByAdministrator ?? false
        }
        return found.isEmpty ? nil : found.sorted()
    }

    /// Part of a transaction that has deleted an app or user. Unlike disabling, that cannot be undone, and a group that
    /// needs the approver would be locked for good.
    ///
    /// - Throws: `KMSError` 409 when a policy that names it cannot be met by the others.
    static func remove(_ id: String, account: String, in db: Database) throws {
        for (group, policy) in try GroupStore.policies(in: db) where policy.approvers.contains(id) {
            guard let name = try GroupStore.find(id: group, account: account, in: db)?.name,
                try !policy.isSatisfied(by: able(policy.approvers, account: account, in: db))
            else { continue }
            throw KMSError.conflict(
                "Without this approver no request for the group \(name.quoted) could be approved; change its "
                    + "\"approval_policy\" first, or disable the approver instead")
        }
        try SuspendedVotes.remove(id, in: db)
        try withdrawVotes(of: id, account: account, in: db)
    }

    /// Takes an approver's votes out of all requests that have not run. An attacker may have cast them, so they do not
    /// return when the approver does.
    package static func withdrawVotes(of id: String, account: String, in db: Database) throws {
        var records: [ApprovalRecord] = []
        try ApprovalStore.forEach(account: account, in: db) { record in
            if record.status != .denied, record.approvals.contains(id) { records.append(record) }
        }
        for record in records where try ApprovalStore.startTime(record.id, in: db) == nil {
            var review = try ApprovalReview(record, in: db)
            try review.withdrawVote(of: id, in: db)
            try ApprovalStore.update(review.record, in: db)
        }
    }
}
