package import FortanixAPI

/// Something that happened, as the code that did it tells it.
package struct AuditEvent: Sendable {
    package enum ActionType: String, Sendable {
        case administrative = "ADMINISTRATIVE"
        case authentication = "AUTH"
        case cryptoOperation = "CRYPTOOPERATION"
        case runPlugin = "RUNPLUGIN"
    }

    package enum Severity: String, Sendable {
        case info = "INFO"
        case warning = "WARNING"
        case error = "ERROR"
    }

    package enum Outcome: String, Sendable {
        case success, refusal
    }

    static var systemActor: String { "System" }

    package var actionType: ActionType
    package var actorType: String
    package var actorID: String?
    var actorName: String?
    package var acctID: String?
    package var objectID: String?
    package var objectType: AuditObjectType?
    package var objectName: String?
    package var groupIDs: [String] = []
    /// The object is new.
    package var isMaking = false
    /// What was done with other keys for it, which get records of their own before this one.
    package var uses: [AuditEvent] = []
    package var message: String
    package var severity = Severity.info
    package var outcome = Outcome.success
    package var clientAddress: String?
    package var started: ContinuousClock.Instant?

    package init(
        _ actionType: ActionType, _ message: String, by principal: Principal, from origin: RequestOrigin? = nil
    ) {
        self.actionType = actionType
        self.message = message
        actorType = principal.actorType
        actorID = principal.id
        switch principal {
        case .app(let app): actorName = app.name
        case .user(let user): actorName = user.email
        }
        acctID = principal.acctID
        clientAddress = origin?.clientAddress
        started = origin?.started
    }

    /// What the operator of the machine did with a command.
    package init(system message: String) {
        actionType = .administrative
        self.message = message
        actorType = AuditEvent.systemActor
    }

    /// The event is about a security object.
    package consuming func about(_ object: Sobject) -> AuditEvent {
        objectID = object.kid
        objectType = .securityObject
        objectName = object.name
        groupIDs = object.groupID.map { [$0] } ?? []
        return self
    }

    /// The event is about something else with an id: a group, an app.
    package consuming func about(
        _ type: AuditObjectType, _ id: String, named name: String?, groups: [String] = []
    ) -> AuditEvent {
        objectID = id
        objectType = type
        objectName = name
        groupIDs = groups
        return self
    }

    /// - Parameter time: RFC 3339.
    func record(at time: String) -> AuditRecord {
        var record = AuditRecord(
            actionType: actionType.rawValue, actorType: actorType, message: message, severity: severity.rawValue,
            time: time)
        record.outcome = outcome.rawValue
        record.actorID = actorID
        record.acctID = acctID
        record.actorName = actorName
        record.objectID = objectID
        record.objectType = objectType?.rawValue
        record.objectName = objectName
        record.groupIDs = groupIDs
        record.clientIP = clientAddress
        if let started {
            let (seconds, attoseconds) = (ContinuousClock.now - started).components
            record.responseTime = .init(secs: Int(seconds), nanos: Int(attoseconds / 1_000_000_000))
        }
        return record
    }
}
