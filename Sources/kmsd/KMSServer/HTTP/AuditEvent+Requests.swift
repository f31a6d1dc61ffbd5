internal import FortanixAPI
package import KMSStore

// Audit events that describe a request.
extension AuditEvent {
    package init(_ actionType: ActionType, _ message: String, by principal: Principal, _ context: KMSContext) {
        self.init(actionType, message, by: principal, from: context.origin)
    }

    /// One or more failed logins. Without an account, only the operator of the machine sees the record.
    init(failedLogins detail: String, _ source: FailedLogins.Source) {
        self.init(system: AuditVerb.Opening.loginFailed.message(detail))
        actionType = .authentication
        actorType = source.actorType
        actorID = source.actor
        acctID = source.account
        severity = .warning
        outcome = .refusal
        clientAddress = source.address
    }

    /// A request of a known caller that was refused.
    ///
    /// - Parameter route: method and path pattern.
    package init(refusal error: KMSError, of route: String, by principal: Principal, _ context: KMSContext) {
        let object = error.subject.map { " on \($0.name.quoted)" } ?? ""
        self.init(
            route.contains("/crypto/") ? .cryptoOperation : .administrative,
            AuditVerb.refused.message(by: principal, "\(route)\(object): \(error.message)"),
            by: principal, context)
        objectID = error.subject?.id ?? (context.parameters.get("kid") ?? context.parameters.get("id"))?.lowercased()
        if let subject = error.subject {
            (objectType, objectName, groupIDs) = (.securityObject, subject.name, subject.groups)
        } else if objectID != nil {
            objectType = Self.collections.first { route.contains($0.path) }?.type
        }
        severity = .warning
        outcome = .refusal
    }

    private static var collections: [(path: String, type: AuditObjectType)] {
        [
            (" /crypto/", .securityObject), (" /sys/v1/groups/", .group), (" /sys/v1/apps/", .app),
            (" /sys/v1/users/", .user), (" /sys/v1/plugins/", .plugin), (" /sys/v1/accounts/", .account),
            (" /sys/v1/approval_requests/", .approvalRequest),
        ]
    }
}
