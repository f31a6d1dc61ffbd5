internal import FortanixAPI

/// What an audit record says about use: who did something, and with which object. An empty text stands for none.
package struct AuditUse: Sendable, Hashable {
    let account: String
    /// The object's, where one was used.
    let group: String
    /// What was used. That an object was made is no use of it.
    package let object: String
    /// An app or a user.
    package let actor: String
    /// Else it only shows that the actor is there.
    package let isOperation: Bool

    /// nil: it was refused, or nobody did it whom an account knows.
    init?(_ event: AuditEvent) {
        self.init(
            severity: event.severity.rawValue, action: event.actionType.rawValue, actor: event.actorID,
            account: event.acctID, group: event.groupIDs.first, object: event.isMaking ? nil : event.objectID)
    }

    init?(_ record: AuditRecord) {
        self.init(
            severity: record.severity, action: record.actionType, actor: record.actorID, account: record.acctID,
            group: record.groupIDs.first,
            object: AuditVerb.isCreation(record.message) ? nil : record.objectID)
    }

    package init?(severity: String?, action: String, actor: String?, account: String?, group: String?, object: String?)
    {
        guard severity == AuditEvent.Severity.info.rawValue, let actor, let account else { return nil }
        self.actor = actor
        self.account = account
        isOperation = action == AuditEvent.ActionType.cryptoOperation.rawValue
        self.group = isOperation && object != nil ? group ?? "" : ""
        self.object = isOperation ? object ?? "" : ""
    }

    /// Whether it is an operation makes no other use: the tally has one row for both.
    package static func == (left: AuditUse, right: AuditUse) -> Bool {
        left.object == right.object && left.actor == right.actor && left.group == right.group
            && left.account == right.account
    }

    /// Those of one object and actor hardly differ in the rest.
    package func hash(into hasher: inout Hasher) {
        hasher.combine(object)
        hasher.combine(actor)
    }
}
