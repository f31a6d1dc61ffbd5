internal import FortanixAPI

/// Apps: whoever may change one can have its rights.
extension Policy {
    /// For which apps `isVisible` is true.
    package static func visibleApps(to principal: Principal) -> AppQuery.Scope {
        if let groups = principal.groups {
            return switch principal {
            case .app(let caller): .one(caller.id)
            case .user: .ofGroups(groups)
            }
        }
        return .all
    }

    /// - Parameter forms: of the app, before and after the change.
    /// - Throws: 403 unless all that the app has and gets is the caller's to give.
    package static func check(
        _ principal: Principal, may action: Administration, _ forms: AppRecord...
    ) throws(KMSError) {
        if action == .deleteApp, case .app(let caller) = principal, forms.map(\.id) == [caller.id],
            forms[0].appType == ServerAppType.setup
        {
            return
        }
        let groups = forms.reduce(into: Set<String>()) { $0.formUnion($1.groups.keys) }
        try check(principal, may: action, in: groups)
        if forms.contains(where: \.isAdministrative) { try check(principal, may: .grantAdministration) }
    }

    /// Whoever has the credential of an approver has the approver's vote, so it is as good as an object of the groups
    /// in which the vote counts.
    ///
    /// - Throws: 403 when one of the groups has not approved it.
    package static func checkApproval(
        _ principal: Principal, credentialOf approver: String, _ guarded: GuardedGroups
    ) throws(KMSError) {
        guard isApproved(principal, credentialOf: approver, guarded) else { throw .approvalRequired }
    }

    /// Whether all groups in which the user or app has a vote have approved the request.
    package static func isApproved(_ principal: Principal, credentialOf approver: String, _ guarded: GuardedGroups)
        -> Bool
    {
        principal.guardedGroups.isDisjoint(with: guarded.decided(by: approver))
    }
}
