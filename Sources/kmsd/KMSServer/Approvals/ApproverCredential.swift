internal import FortanixAPI
internal import GRDB
internal import KMSStore
internal import KMSSupport

/// Who may read and replace the credential of an app that approval policies name.
///
/// The credential is the app's vote, so both need the approval of the groups concerned. But a leaked API key must be
/// revocable without it. The account's administrator may therefore replace the key at the price of the vote: the app keeps
/// its permissions, and cannot vote until a replacement is approved or its last voting key is set again.
struct ApproverCredential {
    let principal: Principal
    let guarded: GuardedGroups
    let db: Database

    /// The app must come from the same transaction, or a concurrent replacement could expose a key that has the vote.
    ///
    /// - Returns: whether the app's vote is suspended.
    /// - Throws: `KMSError` 403 when approval is needed.
    func checkReading(_ app: AppRecord) throws -> Bool {
        if try SuspendedVotes.contains(app.id, in: db) { return true }
        try Policy.checkApproval(principal, credentialOf: app.id, guarded)
        return false
    }

    /// Suspends or restores the vote of an app that gets a new credential.
    ///
    /// - Throws: `KMSError` 403 when approval is needed.
    func replace(_ old: AppRecord, by new: inout AppRecord) throws {
        let isApproved = Policy.isApproved(principal, credentialOf: old.id, guarded)
        if let votingKeyHash = try SuspendedVotes.votingKeyHash(of: old.id, in: db) {
            guard isApproved || votingKeyHash.equals(new.secretHash) else { return }
            // Administrators could read the key that is replaced. During a grace period it would have the vote.
            new.previous = nil
            try SuspendedVotes.remove(old.id, in: db)
        } else if !isApproved {
            let revokesKey = old.credential == nil && new.previous == nil
            guard revokesKey, case .user(let user) = principal, user.role == .administrator else {
                throw KMSError.approvalRequired
            }
            try SuspendedVotes.insert(old.id, votingKeyHash: old.secretHash, in: db)
            try ApproverStore.withdrawVotes(of: old.id, account: old.acctID, in: db)
        }
    }
}
