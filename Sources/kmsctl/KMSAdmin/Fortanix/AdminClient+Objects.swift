import CommandSupport
import FortanixAPI
import FoundationEssentials
import KMSModel
import KMSTransport

/// Groups, apps, users, plugins and security objects, found by name or id.
extension AdminClient {
    /// Id of the group with this name or id.
    package func groupID(_ nameOrID: String) throws -> String { try group(named: nameOrID).groupID }

    package func group(named nameOrID: String) throws -> GroupResponse {
        guard let group = try find(nameOrID, GroupResponse.self) else {
            throw CommandFailure(
                .notFound, "there is no group \"\(nameOrID)\"",
                remedy: "See `kmsctl group list`. An administrator of the account can create it: kmsctl group create.")
        }
        return group
    }

    /// Where a new object goes: the named group; else, for a user, the only one. nil: the app's default group.
    ///
    /// - Parameter isForKey: whether it refuses to default to a group with web servers.
    package func group(_ name: String?, option: String = "--group", isForKey: Bool = true) throws -> String? {
        if let name { return try groupID(name) }
        guard case .user = identity else { return nil }
        let groups = try get(
            "\(ObjectList.groups.path)?limit=100", doing: "listing the groups", as: [GroupResponse].self
        )
        .filter { !$0.isForAuthority }
        if groups.count == 1, let only = groups.first {
            if isForKey { try refuseDefault(group: only.name, id: only.groupID, option: option) }
            return only.groupID
        }
        guard groups.isEmpty else {
            throw CommandFailure(.input, "there are several groups", remedy: "Specify one with \(option).")
        }
        throw lackOfGroups
    }

    /// Why the caller sees no group, and what to do: members see those in which they have a role, and only administrators
    /// make new ones.
    package var lackOfGroups: CommandFailure {
        let make = "kmsctl group create NAME."
        let none = "there is no group"
        guard case .user(let email, _) = identity, let role = ownRole else {
            return CommandFailure(.input, none, remedy: "An administrator of the account can create one: \(make)")
        }
        return switch role {
        case .administrator: CommandFailure(.input, none, remedy: "Create one: \(make)")
        case .auditor:
            CommandFailure(.input, none, remedy: "An administrator of the account can create one: \(make)")
        case .member:
            CommandFailure(
                .input, "you have no role in any group",
                remedy: "Ask an administrator of the account for one: kmsctl user update \(email)"
                    + " --group NAME=administrator.")
        }
    }

    /// The caller's role in the account; nil for an app, or if the KMS does not tell.
    var ownRole: AccountRole? {
        guard case .user(let email, let id) = identity else { return nil }
        return (try? user(id ?? email))?.accountRole.lazy.compactMap(AccountRole.init(wire:)).first
    }

    package func app(_ nameOrID: String) throws -> App {
        guard let app = try find(nameOrID, App.self) else {
            throw CommandFailure(.notFound, "there is no app \"\(nameOrID)\"", remedy: "See `kmsctl app list`.")
        }
        return app
    }

    /// Reads an app again, with its permissions in each group.
    package func withPermissions(_ app: App) throws -> App {
        // DSM has the permissions only in its list.
        let filter: [(String, String)] = [("group_permissions", "true")] + (try isKmsd() ? [("name", app.name)] : [])
        return try all(App.self, where: filter).first { $0.appID == app.appID } ?? app
    }

    package func user(_ emailOrID: String) throws -> User {
        guard let user = try find(emailOrID.lowercased(), User.self) else {
            throw CommandFailure(.notFound, "there is no user \"\(emailOrID)\"", remedy: "See `kmsctl user list`.")
        }
        return user
    }

    package func plugin(_ nameOrID: String) throws -> Plugin {
        guard let plugin = try find(nameOrID, Plugin.self) else {
            throw CommandFailure(.notFound, "there is no plugin \"\(nameOrID)\"", remedy: "See `kmsctl plugin list`.")
        }
        return plugin
    }

    /// - Parameter nameOrID: an id counts when nothing has it as its name.
    private func find<Item: Listed>(_ nameOrID: String, _ type: Item.Type) throws -> Item? {
        let isUser = Item.list == .users
        // Only kmsd has these parameters.
        let named = try all(type, where: try isKmsd() ? [(isUser ? "user_email" : "name", nameOrID)] : [])
        if let item = named.first(where: { (isUser ? $0.listedName?.lowercased() : $0.listedName) == nameOrID }) {
            return item
        }
        guard UUID(uuidString: nameOrID) != nil else { return nil }
        do {
            let path = "\(Item.list.path)/\(Self.escaped(nameOrID.lowercased()))"
            return try get(path, doing: "reading one of the \(Item.list.rawValue)", as: type)
        } catch let failure as CommandFailure where failure.code == .notFound {
            return nil
        }
    }

    /// A security object by name, or by kid.
    package func key(_ nameOrKID: String) throws -> Sobject {
        do {
            return try info(SobjectDescriptor(name: nameOrKID))
        } catch let failure as CommandFailure where failure.code == .notFound {
            if UUID(uuidString: nameOrKID) != nil {
                do {
                    return try info(SobjectDescriptor(kid: nameOrKID.lowercased()))
                } catch let failure as CommandFailure where failure.code == .notFound {}
            }
            throw CommandFailure(.notFound, "there is no object \"\(nameOrKID)\"", remedy: "See `kmsctl key list`.")
        }
    }

    package func info(_ descriptor: SobjectDescriptor) throws -> Sobject {
        try send(.post, "/crypto/v1/keys/info", body: descriptor, doing: "looking up the key", as: Sobject.self)
    }

    /// For a query string.
    package static func escaped(_ text: String) -> String { PercentCoding.encode(text.utf8) }
}
