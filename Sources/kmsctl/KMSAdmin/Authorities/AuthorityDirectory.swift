// SPDX-License-Identifier: Apache-2.0
import CommandSupport
import FortanixAPI
import KMSBackend
import KMSChains
import KMSClient
import KMSFleet
import KMSModel
import KMSSupport
import KMSTransport

/// How a KMS keeps the keys of CAs away from web servers. The defaults are those of a KMS without groups.
package protocol AuthorityDirectory {
    /// The names of the CAs for which kmsctl has created a group.
    func authorityGroups() throws -> [String]

    /// Creates the CA's group unless it exists, and returns its ID.
    func prepareGroup(ofAuthority name: String) throws -> String?

    /// Runs `body` where the CA's key is visible.
    func inGroup<Value>(ofAuthority name: String, _ body: () throws -> Value) throws -> Value

    /// The web servers that sign with the keys of this group.
    func signingServers(inGroup id: String?) throws -> [String]
}

extension AuthorityDirectory {
    package func authorityGroups() throws -> [String] { [] }

    package func prepareGroup(ofAuthority name: String) throws -> String? { nil }
    package func inGroup<Value>(ofAuthority name: String, _ body: () throws -> Value) throws -> Value { try body() }
    package func signingServers(inGroup id: String?) throws -> [String] { [] }

    /// Fails if a server or a renewer would join the group of a CA.
    package func refuseAuthorityGroup(_ name: String, with authorities: [String] = []) throws {
        guard !authorities.isEmpty || name.hasPrefix(KeyGroup.authorityPrefix) else { return }
        let authority = authorities.first ?? String(name.dropFirst(KeyGroup.authorityPrefix.count))
        throw CommandFailure(
            .refused, "the group \"\(name)\" has the key of the CA \"\(authority)\", with which no server may sign",
            remedy: "Choose another group.")
    }

    /// Fails if a CA's key is, or would be, within the reach of web servers.
    package func refuseServers(besideAuthority name: String, inGroup id: String?) throws {
        let servers = try signingServers(inGroup: id)
        guard !servers.isEmpty else { return }
        throw CommandFailure(
            .refused, "\"\(name)\" is a CA's key, and these web servers sign in its group: \(Output.firstFew(servers))",
            remedy: "Give it a group of its own. `kmsctl ca create` and `kmsctl ca import` do that.")
    }

    /// Fails if a new key would join web servers, although the command has named no group.
    func refuseDefault(group name: String, id: String?, option: String = "--group") throws {
        let servers = try signingServers(inGroup: id)
        guard !servers.isEmpty else { return }
        throw CommandFailure(
            .input, "these web servers could sign with a new key in the group \"\(name)\": \(Output.firstFew(servers))",
            remedy: "If they should, add \(option) \(name.shellWord). Otherwise choose another group.")
    }

}

extension GroupResponse {
    fileprivate static var authorityDescription: String { "Created by kmsctl for the key of a CA" }

    var isForAuthority: Bool { description == Self.authorityDescription }
}

extension AdminClient {
    package func authorityGroups() throws -> [String] {
        try allByName(GroupResponse.self).filter(\.isForAuthority).map(\.name)
    }

    package func prepareGroup(ofAuthority name: String) throws -> String? {
        do {
            let group = try group(named: name)
            guard group.isForAuthority else {
                throw CommandFailure(
                    .refused, "the group \"\(name)\" exists, and a CA needs a group of its own",
                    remedy: "Choose another name.")
            }
            return group.groupID
        } catch let failure as CommandFailure where failure.code == .notFound {
            let body = ["name": name, "description": GroupResponse.authorityDescription]
            return try send(
                .post, "/sys/v1/groups", body: body, doing: "creating the CA's group", as: GroupResponse.self
            )
            .groupID
        }
    }

    /// Only a user can list apps.
    package func signingServers(inGroup id: String?) throws -> [String] {
        guard case .user = identity, let id else { return [] }
        return try allByName(App.self, where: [("group_id", id)]).filter { $0.isServer(inGroup: id) }.map(\.name)
    }
}

extension App {
    package func isServer(inGroup id: String?) -> Bool {
        appType == ServerAppType.signing && groups.ids.contains { $0 == id }
    }
}

extension OtherKMS {
    private var hasGroups: Bool { backend.roleAdministration != nil }

    package func authorityGroups() throws -> [String] {
        guard hasGroups else { return [] }
        return try withRoles { try $0.groups(deadline: deadline) }.filter(\.isForAuthority)
            .map { String($0.name.dropFirst(KeyGroup.authorityPrefix.count)) }
    }

    package func prepareGroup(ofAuthority name: String) throws -> String? {
        guard hasGroups else { return nil }
        try inGroup(ofAuthority: name) {
            if try selectedGroup() == nil { try createSelectedGroup() }
        }
        return nil
    }

    package func inGroup<Value>(ofAuthority name: String, _ body: () throws -> Value) throws -> Value {
        guard hasGroups, let own = slot.group else { return try body() }
        try select(group: KeyGroup.authorityPrefix + name)
        let result = Result(catching: body)
        try select(group: own)
        return try result.get()
    }

    package func signingServers(inGroup id: String?) throws -> [String] {
        try isAdministrator ? serversWithRoles() ?? [] : []
    }
}

extension KeyManager {
    /// Nil if the KMS has no groups.
    package func name(ofGroup id: String?) throws -> String? {
        guard let client = self as? AdminClient, let id else { return (self as? OtherKMS)?.slot.group }
        return try client.group(named: id).name
    }
}
