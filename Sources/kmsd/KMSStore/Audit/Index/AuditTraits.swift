internal import FortanixAPI

/// What the index of the audit log knows of one record.
struct AuditTraits: Equatable {
    var object: String?
    var actor: String?
    var action: String?
    var severity: String?
    var actorType: String?
    var account: String?
    var groups: [String] = []
    var kind: AuditKind = .routine
}

extension AuditTraits {
    init(_ record: AuditRecord) {
        self.init(
            object: record.objectID, actor: record.actorID, action: record.actionType, severity: record.severity,
            actorType: record.actorType, account: record.acctID, groups: record.groupIDs,
            kind: AuditKind(message: record.message, hasObject: record.objectID != nil))
    }
}
