internal import FortanixAPI
internal import KMSModel
internal import KMSStore
internal import KMSSupport

extension KeyQuery {
    /// The query string of GET /crypto/v1/keys. Unknown parameters are ignored.
    init(_ parameters: Query, _ principal: Principal) throws(KMSError) {
        self.init(account: principal.acctID, groups: principal.groups)
        keys = principal.service?.keys
        name = parameters.text("name")
        label = parameters.text("pkcs11_label")
        creator = parameters.text("creator")?.lowercased()
        filter = try parameters.text("filter").map { text throws(KMSError) in try ListFilter.ofObjects(text) }
        showsDestroyed = try parameters.flag("show_destroyed")
        showsDeleted = try parameters.flag("show_deleted") || filter?.fields.contains("pending_deletion") == true
        groupID = parameters.text("group_id")?.lowercased()
        objType = try parameters.value("obj_type", as: ObjectType.self)
        (limit, offset) = try parameters.page()
        start = parameters.text("start")
        if try parameters.flag("fold"), keys == nil { (folded, sort) = (FoldedList(), .name) }
        if let text = parameters.text("sort") { try setSort(text) }
        guard folded == nil || (start == nil && [.name, .lastUse].contains(sort)) else {
            throw .badRequest(
                "Query parameter \"fold\" requires sorting by name or lastused_at, and \"offset\" instead of \"start\"")
        }
        guard !showsDeleted || start == nil || sort != .name else {
            throw .badRequest("Deleted objects can share a name; sort by kid, or use \"offset\" instead of \"start\"")
        }
        for (name, value) in parameters.items {
            if name.hasPrefix("custom_metadata.") { customMetadata[String(name.dropFirst(16))] = value }
        }
        if let text = parameters.text("pkcs11_id") {
            guard let id = Base64URL.decode(text) else {
                throw .badRequest("Query parameter \"pkcs11_id\" must be base64")
            }
            pkcs11ID = Array(id)
        }
    }

    private mutating func setSort(_ text: String) throws(KMSError) {
        let parts = text.lowercased().split(separator: ":")
        switch parts.first {
        case "kid": sort = .kid
        case "name": sort = .name
        case "ends", "lastused_at":
            guard start == nil else {
                throw .badRequest(
                    "Query parameter \"start\" requires sorting by kid or name; use \"offset\" with sort=\(parts[0])")
            }
            sort = parts[0] == "ends" ? .end : .lastUse
        default:
            throw .badRequest("Query parameter \"sort\" must be kid, name, ends or lastused_at, with :asc or :desc")
        }
        switch parts.dropFirst().first {
        case nil, "asc": isDescending = false
        case "desc": isDescending = true
        default:
            throw .badRequest("Query parameter \"sort\" must be kid, name, ends or lastused_at, with :asc or :desc")
        }
    }
}
