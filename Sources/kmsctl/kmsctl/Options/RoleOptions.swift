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

/// `NAME` or `NAME=SIGN,VERIFY`: a group and what an app may do there.
struct PermissionGrant: ExpressibleByArgument {
    var group: String
    /// nil: everything.
    var permissions: [String]?

    init(group: String) { self.group = group }

    init?(argument: String) {
        guard let sign = argument.lastIndex(of: "=") else {
            group = argument
            return
        }
        group = String(argument[..<sign])
        permissions = argument[argument.index(after: sign)...].split(separator: ",").map { $0.uppercased() }
        if group.isEmpty || permissions?.isEmpty ?? false { return nil }
    }
}

/// An app's grants as `add_groups` and `mod_groups`. Each field is either a list, which grants all permissions, or a map.
struct GroupPermissions {
    let added: AppGroups?
    let modified: AppGroups?
    /// The ID of the first grant's group.
    let firstGroup: String?

    /// - Parameter current: the IDs of the app's groups. DSM modifies only those.
    init(_ grants: [PermissionGrant], current: [String], _ client: AdminClient) throws {
        let resolved = try grants.map { (id: try client.groupID($0.group), permissions: $0.permissions) }
        let whole = resolved.filter { $0.permissions == nil }.map(\.id)
        var named = Dictionary(
            resolved.compactMap { grant in grant.permissions.map { (grant.id, $0) } }, uniquingKeysWith: { $0 + $1 })
        let new = named.filter { !current.contains($0.key) }
        if whole.isEmpty {
            added = new.isEmpty ? nil : .permissions(new)
            named = named.filter { current.contains($0.key) }
        } else {
            if !new.isEmpty {
                try client.requireKmsd(
                    for: "new groups with and without permissions in one command",
                    remedy: "Add the groups with permissions now, and the others with kmsctl app update.")
            }
            added = .list(whole)
        }
        modified = named.isEmpty ? nil : .permissions(named)
        firstGroup = resolved.first?.id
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
