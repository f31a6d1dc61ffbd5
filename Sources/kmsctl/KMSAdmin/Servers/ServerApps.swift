// SPDX-License-Identifier: Apache-2.0
import CommandSupport
import FortanixAPI
import KMSClient
import KMSModel
import KMSSupport
import KMSTransport

/// A web server in kmsd or DSM: an app that can only sign, and until the setup one that can only import.
package struct ServerApps: ServerEntry {
    package let name: String
    private var signing: App?
    private var setup: App?
    private let client: AdminClient
    /// Every app of the account, by name.
    private let apps: [String: App]

    package static func setupName(of server: String) -> String { server + "-setup" }

    private static var groupDescription: String { "Created by kmsctl server add" }

    private init(_ name: String, among apps: [String: App], _ client: AdminClient) {
        (self.name, self.client, signing) = (name, client, apps[name])
        self.apps = apps
        setup = apps[Self.setupName(of: name)].flatMap { $0.appType == ServerAppType.setup ? $0 : nil }
    }

    init(_ name: String, _ client: AdminClient) throws { self.init(name, among: try Self.apps(client), client) }

    fileprivate static func all(_ client: AdminClient, including others: Set<String>) throws -> [ServerApps] {
        let apps = try apps(client)
        return apps.keys.sorted().map { ServerApps($0, among: apps, client) }.filter {
            $0.exists || others.contains($0.name)
        }
    }

    private static func apps(_ client: AdminClient) throws -> [String: App] {
        Dictionary(try client.all(App.self, where: [("group_permissions", "true")]).map { ($0.name, $0) }) { first, _ in
            first
        }
    }

    private var exists: Bool { signing?.appType == ServerAppType.signing || setup != nil }

    package var id: String? { exists ? (signing ?? setup)?.appID : nil }
    package var hasCredential: Bool { signing != nil }
    package var isRenewer: Bool { signing?.appType == ServerAppType.renewer }
    package var isEnabled: Bool { signing?.enabled == true }
    package var lastUse: String? { signing?.lastusedAt?.asLastUse }

    package var groups: [(id: String, name: String?)] {
        signing?.groups.ids.map { ($0, client.names.name(of: $0, in: .groups, client)) } ?? []
    }

    package func importExpiry() throws -> Timestamp? {
        guard let setup, setup.enabled else { return nil }
        return try client.credential(of: setup).previousCredential.flatMap {
            $0.validUntil > .now ? $0.validUntil : nil
        }
    }

    /// Disables the import credential in the file of the server with this app, because one file has both API keys.
    ///
    /// - Returns: the name of the disabled app; nil if there was nothing to stop.
    package static func stopImports(of app: App, _ client: AdminClient) throws -> String? {
        guard app.appType == ServerAppType.signing else { return nil }
        let server: ServerApps = try ServerApps(app.name, client)
        guard let setup = server.setup, setup.enabled else { return nil }
        try client.send(.patch, client.path(of: setup), body: ["enabled": false], doing: "disabling \"\(setup.name)\"")
        return setup.name
    }

    package func group(named chosen: String?, reusesApp: Bool) throws -> ServerGroup {
        if let signing { return try describe(try group(of: signing, chosen: chosen, reusesApp: reusesApp)) }
        let found: GroupResponse
        do {
            found = try client.group(named: chosen ?? name)
        } catch let failure as CommandFailure where failure.code == .notFound {
            let body: [String: String] = ["name": chosen ?? name, "description": Self.groupDescription]
            let created: GroupResponse = try client.send(
                .post, "/sys/v1/groups", body: body, doing: "creating the server's group", as: GroupResponse.self)
            return try ServerGroup(
                id: created.groupID, name: created.name, isNew: true, servers: [], objects: [], client)
        }
        let group: ServerGroup = try describe(found)
        try client.refuseAuthorityGroup(group.name, with: found.isForAuthority ? [found.name] : group.authorities)
        if chosen == nil { try group.requireUnused(isOwn: found.description == Self.groupDescription) }
        return group
    }

    package mutating func issueFile(in group: ServerGroup, seconds: Int64) throws -> ServerFile {
        let groupID: String = group.id ?? ""
        if let signing, signing.appType != ServerAppType.signing {
            try client.send(
                .patch, client.path(of: signing), body: ["app_type": ServerAppType.signing],
                doing: "marking \"\(name)\" as a server")
        }
        let app = try signing ?? client.createApp(name, type: ServerAppType.signing, grant: [groupID: ["SIGN"]])
        if let setup { try client.delete(setup) }
        let importer = try client.createApp(
            Self.setupName(of: name), type: ServerAppType.setup, grant: [groupID: ["CREATE_SOBJECTS"]], like: app)
        (signing, setup) = (app, importer)
        let file = try ServerFile(
            name: name, connection: SavedConnection(client.target.slot), apiKey: client.apiKey(of: app),
            setupKey: client.apiKey(of: importer))
        // Only a replaced API key can have an expiry. Its successor is never read.
        try client.send(
            .post, client.path(of: importer) + "/reset_secret", body: ["credential_migration_period": seconds],
            doing: "setting the expiry of the server file")
        return file
    }

    package func remove() throws -> [String] {
        for case let app? in [setup, signing] { try client.delete(app) }
        guard let id = (signing ?? setup)?.defaultGroup else { return [] }
        let objects: [Sobject] = try client.all(Sobject.self, where: [("group_id", id)])
        if objects.isEmpty, try client.group(named: id).description == Self.groupDescription,
            try client.all(App.self, where: [("group_id", id)]).isEmpty,
            try !client.isKmsd() || client.deletedObjects(where: [("group_id", id)]).isEmpty
        {
            try client.send(.delete, "/sys/v1/groups/\(AdminClient.escaped(id))", doing: "deleting the server's group")
        }
        return ServerGroup.keyNames(among: objects)
    }

    private func describe(_ group: GroupResponse) throws -> ServerGroup {
        try client.checkAPIKeysAreReadable(in: group)
        let others: [App] = apps.values.filter {
            $0.appType == ServerAppType.signing && $0.name != name && $0.groups.ids.contains(group.groupID)
        }
        return try ServerGroup(
            id: group.groupID, name: group.name, isNew: false, servers: others.map(\.name).sorted(),
            objects: client.inventory(ofGroup: group.groupID), client)
    }

    /// The group of an existing app whose API key may go into a server file.
    private func group(of app: App, chosen: String?, reusesApp: Bool) throws -> GroupResponse {
        let isServer: Bool = app.appType == ServerAppType.signing
        let groups: [String] = app.groups.ids.map { client.names.name(of: $0, in: .groups, client) ?? $0 }
        guard app.enabled else {
            let group: String? = app.defaultGroup.flatMap { client.names.name(of: $0, in: .groups, client) }
            let add: String = "kmsctl server add \(name.shellWord)" + (group.map { " --group \($0.shellWord)" } ?? "")
            throw CommandFailure(
                .refused, "the app \"\(name)\" is disabled, so its API key may be stolen",
                remedy: isServer
                    ? "To get a new API key, run `kmsctl server remove \(name.shellWord)`, and then `\(add)`."
                    : "Choose another name.")
        }
        guard case .permissions(let grants) = app.groups, Set(grants.values.joined()) == ["SIGN"], app.role != "admin",
            let id = app.defaultGroup
        else {
            throw CommandFailure(
                .refused, "the app \"\(name)\" exists, but has other permissions than SIGN",
                remedy: "Choose another name, or limit the app to SIGN with `kmsctl app update --group GROUP=SIGN`.")
        }
        guard isServer || reusesApp else {
            throw CommandFailure(
                .refused, "the app \"\(name)\" exists, is not a web server's, and signs in: \(Output.firstFew(groups))",
                remedy: "Choose another name. If this web server does use that app, add --reuse-app.")
        }
        if let chosen, try client.groupID(chosen) != id {
            throw ServerGroup.conflict(of: name, withGroups: groups)
        }
        return try client.group(named: id)
    }
}

extension AdminClient {
    package func server(named name: String) throws -> any ServerEntry { try ServerApps(name, self) }

    package func servers(including others: Set<String>) throws -> [any ServerEntry] {
        try ServerApps.all(self, including: others)
    }

    package func groupNames() throws -> [String] { try allByName(GroupResponse.self).map(\.name) }

    package func id(ofGroup name: String) throws -> String? { try groupID(name) }

    /// Only kmsd lets an app end its own permission, so with DSM the file imports until it expires.
    package func defaultImportSeconds() throws -> Int64 { try isKmsd() ? 86_400 : 3_600 }

    package func endImports() throws {
        guard let appID else { return }
        try send(
            .delete, "/sys/v1/apps/\(Self.escaped(appID))", doing: "revoking the server file's permission to import")
    }

    package func deleteChain(ofKey name: String) throws {
        guard let object = try existing(certificateName(ofKey: name)) else { return }
        try send(.delete, path(of: object), doing: "deleting the outdated chain \"\(object.name ?? "")\"")
    }

    /// In DSM, reading an app's API key needs the approval of its group's quorum.
    func checkAPIKeysAreReadable(in group: GroupResponse) throws {
        guard group.needsApproval, try !isKmsd() else { return }
        throw CommandFailure(
            .refused, "the group \"\(group.name)\" has a quorum policy, so DSM would not show the API key of a new app",
            remedy: "Use a group without one. Signatures in this group would need approval too.")
    }
}
