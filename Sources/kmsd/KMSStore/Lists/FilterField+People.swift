extension FilterField {
    /// What a `filter` of groups can look at.
    static func group(_ name: String) throws(KMSError) -> FilterField {
        switch name {
        case "group_id": FilterField(name, name, .word { $0.lowercased() })
        case "name", "description": FilterField(name, name, .text)
        case "created_at": FilterField(name, name, .seconds)
        default: throw unknown(name, "group_id name description created_at")
        }
    }

    /// What a `filter` of users can look at.
    static func user(_ name: String) throws(KMSError) -> FilterField {
        switch name {
        case "user_id": FilterField(name, name, .word { $0.lowercased() })
        case "user_email": FilterField(name, "email", .text)
        case "first_name", "last_name": FilterField(name, name, .text)
        case "created_at": FilterField(name, name, .seconds)
        default: throw unknown(name, "user_id user_email first_name last_name created_at")
        }
    }
}
