import KMSAdmin

/// A group that an app or a plugin is in, as the JSON of both shows it.
struct GroupReference: Encodable {
    var group_id: String
    var name: String?

    init(id: String, name: String?) {
        group_id = id
        self.name = name
    }

    /// - Parameter client: knows the name; nil: it is not shown.
    init(_ id: String, _ client: AdminClient?) {
        group_id = id
        name = client.flatMap { $0.names.name(of: id, in: .groups, $0) }
    }

    /// For a column of a table.
    static func list(_ groups: [GroupReference]) -> String {
        groups.map { $0.name ?? $0.group_id }.joined(separator: ",")
    }
}
