internal import GRDB
internal import KMSModel

extension FilterField {
    private static var ofObjects: String {
        "kid name description obj_type key_size state key_ops enabled group_id group_name creator_id creator_type "
            + "wrapping_key created_at expires ends lastused_at pending_deletion custom_attributes.…"
    }

    /// What a `filter` of security objects can look at.
    static func object(_ name: String) throws(KMSError) -> FilterField {
        func attribute(_ path: String) -> String { "json_extract(attributes, '$.\(path)')" }
        func field(_ expression: String, _ kind: Kind) -> FilterField { FilterField(name, expression, kind) }
        switch name {
        case "kid", "group_id": return field(name, .word { $0.lowercased() })
        case "name": return field(name, .text)
        case "obj_type": return field(name, .word { ObjectType(wire: $0)?.rawValue })
        case "key_size": return field(attribute("key_size"), .number)
        case "state": return field(KeyStore.currentState, .word { ObjectState(wire: $0)?.rawValue })
        case "enabled": return field(attribute("enabled"), .flag)
        case "created_at": return field(attribute("created_at"), .time)
        case "expires": return field(attribute("deactivation_date"), .time)
        case "ends": return field("ends", .seconds)
        case "lastused_at": return field("ifnull(\(UsageStore.lastUseOfObject), 0)", .seconds)
        case "pending_deletion": return field(DeletionSchedule.isPending, .flag)
        case "description": return field(attribute("description"), .text)
        case "wrapping_key": return field(attribute("links.wrappingKey"), .word { $0.lowercased() })
        case "group_name":
            return field("(SELECT name FROM \"group\" WHERE \"group\".group_id = sobject.group_id)", .text)
        case "creator_id":
            return field(
                "coalesce(\(attribute("creator.app")), \(attribute("creator.user")))", .word { $0.lowercased() })
        case "creator_type":
            return field(
                "CASE WHEN \(attribute("creator.app")) IS NULL THEN 'user' ELSE 'app' END",
                .word { ["app", "user"].contains($0.lowercased()) ? $0.lowercased() : nil })
        case "key_ops":
            return field(
                "SELECT value FROM json_each(attributes, '$.key_ops')", .words { KeyOperation(wire: $0)?.rawValue })
        default:
            let parts = name.split(separator: ".", maxSplits: 1)
            guard parts.count == 2, parts[0] == "custom_attributes" else { throw unknown(name, ofObjects) }
            return FilterField(
                name,
                "(SELECT entry.value FROM json_each(attributes, '$.custom_metadata') AS entry WHERE entry.key = ?)",
                .text, own: [String(parts[1]).databaseValue])
        }
    }

    static func unknown(_ name: String, _ known: String) -> KMSError {
        ListFilter.wrong("has an unknown field \(name.prefix(64).quoted); known: \(known)")
    }
}
