import ArgumentParser
import FortanixAPI
import KMSAdmin

/// `--role`: what a user is in the account.
enum UserRole: String, WordArgument {
    case administrator, member, auditor

    var wire: AccountRole {
        switch self {
        case .administrator: .administrator
        case .member: .member
        case .auditor: .auditor
        }
    }

    init?(_ flags: [String]) {
        guard let role = flags.lazy.compactMap(AccountRole.init(wire:)).first else { return nil }
        switch role {
        case .administrator: self = .administrator
        case .member: self = .member
        case .auditor: self = .auditor
        }
    }
}

/// `NAME=administrator`: a group and what a member is there.
struct GroupGrant: ExpressibleByArgument {
    var group: String
    var role: GroupRole

    /// The last `=` counts, because names may have some.
    init?(argument: String) {
        guard let sign = argument.lastIndex(of: "=") else { return nil }
        group = String(argument[..<sign])
        switch argument[argument.index(after: sign)...] {
        case "administrator": role = .administrator
        case "auditor": role = .auditor
        default: return nil
        }
    }
}

/// `NAME`, `NAME=SIGN,VERIFY` or `NAME=ALL`: a group and what an app may do there.
struct PermissionGrant: ExpressibleByArgument {
    enum Permissions: Equatable {
        /// A group's name alone: `defaultPermissions` in a new group, and no change in one that the app has.
        case unspecified
        case named([String])
        case all
    }

    /// The use and creation of keys, without export, change or deletion. The console's `apps.js` has the same list.
    static var defaultPermissions: [String] {
        [
            "SIGN", "VERIFY", "ENCRYPT", "DECRYPT", "WRAPKEY", "UNWRAPKEY", "DERIVEKEY", "AGREEKEY", "MACGENERATE",
            "MACVERIFY", "MASKDECRYPT", "ENCAPSULATE", "DECAPSULATE", "CALCULATE_DIGEST", "CREATE_SOBJECTS",
        ]
    }

    var group: String
    var permissions: Permissions = .unspecified

    init(group: String) { self.group = group }

    init?(argument: String) {
        guard let sign = argument.lastIndex(of: "=") else {
            group = argument
            return
        }
        group = String(argument[..<sign])
        let names: [String] = argument[argument.index(after: sign)...].split(separator: ",").map { $0.uppercased() }
        guard !group.isEmpty, !names.isEmpty else { return nil }
        permissions = names == ["ALL"] ? .all : .named(names)
    }
}

/// The permissions that a command's grants set, by group ID.
struct GroupPermissions {
    /// The groups with all permissions.
    private(set) var whole: Set<String> = []
    private(set) var named: [String: Set<String>] = [:]
    /// The ID of the first grant's group.
    private(set) var firstGroup: String?
    private let current: [String]

    /// - Parameter current: the IDs of the app's groups.
    init(_ grants: [PermissionGrant], current: [String], _ client: AdminClient) throws {
        self.current = current
        for grant in grants {
            let id: String = try client.groupID(grant.group)
            if firstGroup == nil { firstGroup = id }
            switch grant.permissions {
            case .unspecified where current.contains(id): break
            case .unspecified: named[id, default: []].formUnion(PermissionGrant.defaultPermissions)
            case .named(let names): named[id, default: []].formUnion(names)
            case .all: whole.insert(id)
            }
        }
        for id in whole { named[id] = nil }
    }

    /// Sets `add_groups` and `mod_groups`. Each is either a list, which grants all permissions, or a map. DSM modifies
    /// only the groups that the app has.
    func add(to request: inout AppRequest, _ client: AdminClient) throws {
        var modified: [String: [String]] = named.mapValues { $0.sorted() }
        let new: [String: [String]] = modified.filter { !current.contains($0.key) }
        if whole.isEmpty {
            if !new.isEmpty { request.addGroups = .permissions(new) }
            modified = modified.filter { current.contains($0.key) }
        } else {
            if !new.isEmpty {
                try client.requireKmsd(
                    for: "new groups with and without =ALL in one command",
                    remedy: "Add the other groups now, and those with =ALL with kmsctl app update.")
            }
            request.addGroups = .list(whole.sorted())
        }
        if !modified.isEmpty { request.modGroups = .permissions(modified) }
    }

    /// Whether the app has these groups and permissions, and no others.
    func areThose(of app: App) -> Bool {
        guard case .permissions(let granted) = app.groups, app.defaultGroup == firstGroup,
            Set(granted.keys) == whole.union(named.keys)
        else { return false }
        return granted.allSatisfy { id, actual in
            if let wanted = named[id] { return wanted == Set(actual) }
            // Each KMS has its own list of all permissions, and these are in every one.
            return Set(actual).isSuperset(of: ["SIGN", "VERIFY", "ENCRYPT", "DECRYPT", "WRAPKEY", "EXPORT", "MANAGE"])
        }
    }
}

extension AdminClient {
    /// What `add_groups` and `mod_groups` take, by the ids of the groups.
    func roles(_ grants: [GroupGrant]) throws -> [String: [String]]? {
        guard !grants.isEmpty else { return nil }
        return try Dictionary(
            grants.map { (try groupID($0.group), [$0.role.rawValue]) }, uniquingKeysWith: { $0 + $1 })
    }
}
