import CommandSupport
import FortanixAPI
import KMSAdmin

/// An entry of the audit log as kmsctl shows it; its names are those of the JSON.
struct AuditView: Encodable {
    var id: String
    var time: String
    var action_type: String
    var severity: String
    /// `success` or `refusal`.
    var outcome: String
    var actor_type: String
    var actor_id: String?
    var actor: String?
    var object_id: String?
    var object_type: String?
    var object: String?
    var group_ids: [String]
    var message: String
    var client_ip: String?
    /// How long the request took until it was recorded, in milliseconds.
    var duration_ms: Double?

    init(_ hit: AuditHit, names: AuditNames) {
        id = hit.id
        time = hit.source.time
        action_type = hit.source.actionType
        severity = hit.source.severity
        // A KMS that does not tell warns of what it refused.
        outcome = hit.source.outcome ?? (hit.source.severity == AuditSeverity.info.rawValue ? "success" : "refusal")
        actor_type = hit.source.actorType
        actor_id = hit.source.actorID
        actor = names[hit.source.actorID]
        object_id = hit.source.objectID
        object_type = hit.source.objectType
        object = names[hit.source.objectID]
        group_ids = hit.source.groupIDs
        message = hit.source.message
        client_ip = hit.source.clientIP
        duration_ms = hit.source.responseTime.map {
            // Microseconds are exact enough, and do not look like more than was measured.
            Double($0.secs * 1000) + Double($0.nanos / 1000) / 1000
        }
    }

    /// For people, in tenths.
    var milliseconds: String? {
        duration_ms.map { duration in
            let tenths = Int((duration * 10).rounded())
            return "\(tenths / 10).\(tenths % 10)"
        }
    }

    /// One line without columns, for entries that come one by one.
    var line: String {
        let fields = [time, outcome, actor ?? actor_type, message, object, client_ip, milliseconds]
        return Output.printable(fields.map { $0 ?? "-" }.joined(separator: "  "))
    }
}
