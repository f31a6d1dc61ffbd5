import FortanixAPI

/// The lists of the API, by what is in them.
package enum ObjectList: String, CaseIterable {
    case groups, apps, users, plugins, keys
    case approvals = "approval requests"

    package var path: String {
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
package protocol Listed: Decodable {
    static var list: ObjectList { get }
    var listedID: String? { get }
    var listedName: String? { get }
}

extension GroupResponse: Listed {
    package static var list: ObjectList { .groups }
    package var listedID: String? { groupID }
    package var listedName: String? { name }
}

extension App: Listed {
    package static var list: ObjectList { .apps }
    package var listedID: String? { appID }
    package var listedName: String? { name }
}

extension User: Listed {
    package static var list: ObjectList { .users }
    package var listedID: String? { userID }
    package var listedName: String? { userEmail }
}

extension Plugin: Listed {
    package static var list: ObjectList { .plugins }
    package var listedID: String? { pluginID }
    package var listedName: String? { name }
}

extension Sobject: Listed {
    package static var list: ObjectList { .keys }
    package var listedID: String? { kid }
    package var listedName: String? { name }
}
