internal import FortanixAPI
internal import KMSModel

extension FilterField {
    /// What a `filter` of apps can look at.
    static func app(_ name: String) throws(KMSError) -> FilterField {
        switch name {
        case "app_id": return FilterField(name, name, .word { $0.lowercased() })
        case "name", "app_type", "description", "interface": return FilterField(name, name, .text)
        case "enabled": return FilterField(name, name, .flag)
        case "created_at": return FilterField(name, name, .seconds)
        case "lastused_at": return FilterField(name, "ifnull(\(UsageStore.lastUseOfApp), 0)", .seconds)
        case "auth_type":
            let types = ["Secret", "Certificate", "TrustedCa"]
            return FilterField(
                name,
                """
                CASE WHEN credential IS NULL THEN 'Secret' WHEN certificate_hash IS NULL THEN 'TrustedCa'
                    ELSE 'Certificate' END
                """, .word { word in types.first { $0.lowercased() == word.lowercased() } })
        default:
            throw unknown(name, "app_id name app_type created_at auth_type description enabled interface lastused_at")
        }
    }
}
