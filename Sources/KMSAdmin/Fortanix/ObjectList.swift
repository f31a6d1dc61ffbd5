import FortanixAPI

/// The lists of the API, by what is in them.
enum ObjectList: String, CaseIterable {
    case groups, apps, users, plugins, keys
    case approvals = "approval requests"

    var path: String {
        switch self {
        case .groups: "/sys/v1/groups"
        case .apps: "/sys/v1/apps"
        case .users: "/sys/v1/users"
        case .plugins: "/sys/v1/plugins"
        case .keys: "/crypto/v1/keys"
        case .approvals: "/sys/v1/approval_requests"
        }
    }

    /// The field by which DSM sorts the list and continues it with `start`; nil: the list has no `start`.
    var idField: String? {
        switch self {
        case .apps: "app_id"
        case .users: "user_id"
        case .plugins: "plugin_id"
        case .keys: "kid"
        case .groups, .approvals: nil
        }
    }
}

/// An element of such a list.
protocol Listed: Decodable {
    static var list: ObjectList { get }
    var listedID: String? { get }
    var listedName: String? { get }
}

extension GroupResponse: Listed {
    static var list: ObjectList { .groups }
    var listedID: String? { groupID }
    var listedName: String? { name }
}

extension App: Listed {
    static var list: ObjectList { .apps }
    var listedID: String? { appID }
    var listedName: String? { name }
}

extension User: Listed {
    static var list: ObjectList { .users }
    var listedID: String? { userID }
    var listedName: String? { userEmail }
}

extension Plugin: Listed {
    static var list: ObjectList { .plugins }
    var listedID: String? { pluginID }
    var listedName: String? { name }
}

extension Sobject: Listed {
    static var list: ObjectList { .keys }
    var listedID: String? { kid }
    var listedName: String? { name }
}
