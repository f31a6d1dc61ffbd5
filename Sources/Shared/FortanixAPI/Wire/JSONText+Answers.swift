package import KMSModel

// The answers and records that kmsd makes thousands of times a second.
extension AuditRecord {
    /// The same fields as `encode(to:)` writes, in the order of their names.
    package var json: [UInt8] {
        var text = JSONText(reserving: 768)
        text.add("acct_id", acctID)
        text.add("action_type", actionType)
        text.add("actor_id", actorID)
        if let actorName { text.add("actor_name", actorName) }
        text.add("actor_type", actorType)
        text.add("client_ip", clientIP)
        text.add("group_ids", groupIDs)
        text.add("message", message)
        text.add("object_id", objectID)
        if let objectName { text.add("object_name", objectName) }
        if let objectType { text.add("object_type", objectType) }
        if let outcome { text.add("outcome", outcome) }
        text.add("response_time", responseTime?.json)
        text.add("severity", severity)
        text.add("time", time)
        return text.finish()
    }
}

extension AuditRecord.Duration {
    fileprivate var json: JSONText {
        var text = JSONText(reserving: 48)
        text.add("nanos", nanos)
        text.add("secs", secs)
        return text
    }
}

extension SignResponse {
    package var json: JSONText {
        var text = JSONText(reserving: 96 + Base64.length(signature.count))
        if let kid { text.add("kid", kid) }
        text.add("signature", base64: signature)
        return text
    }
}
