// SPDX-License-Identifier: Apache-2.0
import CommandSupport
import FortanixAPI
import KMSModel
import KMSSupport
import KMSTransport

/// A web server in kmsd or DSM: an app that can only sign, and until the setup one that can only import.
package struct ServerApps {
    package let name: String
    package private(set) var signing: App?
    package private(set) var setup: App?
    private let client: AdminClient

    package static func setupName(of server: String) -> String { server + "-setup" }

    private static var groupDescription: String { "Created by kmsctl server add" }

    private init(_ name: String, among apps: [String: App], _ client: AdminClient) {
        (self.name, self.client, signing) = (name, client, apps[name])
        setup = apps[Self.setupName(of: name)].flatMap { $0.appType == ServerAppType.setup ? $0 : nil }
    }

    package init(_ name: String, _ client: AdminClient) throws { self.init(name, among: try Self.apps(client), client) }

    package static func all(_ client: AdminClient) throws -> [ServerApps] {
        let apps = try apps(client)
        return apps.keys.sorted().map { ServerApps($0, among: apps, client) }.filter(\.exists)
    }

    private static func apps(_ client: AdminClient) throws -> [String: App] {
        Dictionary(try client.all(App.self, where: [("group_permissions", "true")]).map { ($0.name, $0) }) { first, _ in
            first
        }
    }

    package var exists: Bool { signing?.appType == ServerAppType.signing || setup != nil }

    /// When the server file stops allowing imports; nil if it allows none.
    package func importExpiry() throws -> Timestamp? {
        try setup.flatMap { try credential(of: $0).previousCredential?.validUntil }.flatMap { $0 > .now ? $0 : nil }
    }

    /// Creates what is missing. An earlier file of this server can no longer import.
    package mutating func issueFile(group: String?, seconds: Int64) throws -> ServerFile {
        if let signing { try reuse(signing, group: group) }
        let groupID = try signing?.defaultGroup ?? findOrCreateGroup(group)
        let app = try signing ?? create(name, type: ServerAppType.signing, grant: [groupID: ["SIGN"]])
        if let setup { try delete(setup) }
        let importer = try create(
            Self.setupName(of: name), type: ServerAppType.setup, grant: [groupID: ["CREATE_SOBJECTS"]])
        (signing, setup) = (app, importer)
        let file = try ServerFile(
            name: name, slot: client.target.slot, apiKey: key(of: app), setupKey: key(of: importer))
        // Only a replaced API key can have an expiry. Its successor is never read.
        try client.send(
            .post, path(importer) + "/reset_secret", body: ["credential_migration_period": seconds],
            doing: "setting the expiry of the server file")
        return file
    }

    /// Deletes both apps, and the server's group if nothing else is in it.
    ///
    /// - Returns: the names of the keys that stay.
    package func remove() throws -> [String] {
        for case let app? in [setup, signing] { try delete(app) }
        guard let id = (signing ?? setup)?.defaultGroup else { return [] }
        let keys = try client.all(Sobject.self, where: [("group_id", id)]).compactMap(\.name)
        if keys.isEmpty, try client.group(named: id).description == Self.groupDescription,
            try client.all(App.self, where: [("group_id", id)]).isEmpty
        {
            try client.send(.delete, "/sys/v1/groups/\(AdminClient.escaped(id))", doing: "deleting the server's group")
        }
        return keys
    }

    private func reuse(_ app: App, group: String?) throws {
        guard case .permissions(let grants) = app.groups, Set(grants.values.joined()) == ["SIGN"], app.role != "admin",
            app.enabled, app.defaultGroup != nil
        else {
            throw CommandFailure(
                .refused, "the app \"\(name)\" exists, but is disabled or has other permissions than SIGN",
                remedy: "Choose another name, or correct the app with `kmsctl app update`.")
        }
        if let group, try client.groupID(group) != app.defaultGroup {
            throw CommandFailure(
                .refused, "the server \"\(name)\" exists, and uses another group",
                remedy: "Omit --group, or choose another name.")
        }
        guard app.appType != ServerAppType.signing else { return }
        try client.send(
            .patch, path(app), body: ["app_type": ServerAppType.signing], doing: "marking \"\(name)\" as a server")
    }

    private func findOrCreateGroup(_ chosen: String?) throws -> String {
        do {
            let group = try client.group(named: chosen ?? name)
            guard chosen != nil || group.description == Self.groupDescription else {
                throw CommandFailure(
                    .refused, "the group \"\(name)\" exists, and the server could sign with all of its keys",
                    remedy: "Choose another name, or add --group \(name.shellWord).")
            }
            return group.groupID
        } catch let failure as CommandFailure where failure.code == .notFound {
            let body = ["name": chosen ?? name, "description": Self.groupDescription]
            return try client.send(
                .post, "/sys/v1/groups", body: body, doing: "creating the server's group", as: GroupResponse.self
            ).groupID
        }
    }

    private func create(_ name: String, type: String, grant: [String: [String]]) throws -> App {
        var request = AppRequest(name: name)
        (request.appType, request.interface, request.secretSize) = (type, "PKCS11", 64)
        (request.addGroups, request.defaultGroup) = (.permissions(grant), grant.keys.first)
        return try client.send(.post, "/sys/v1/apps", body: request, doing: "creating app \"\(name)\"", as: App.self)
    }

    private func key(of app: App) throws -> Secret {
        guard let secret = try credential(of: app).credential.secret else {
            throw CommandFailure(
                .refused, "app \"\(app.name)\" does not log in with an API key", remedy: "Choose another name.")
        }
        return Secret(APIKey.text(app: app.appID, secret: secret))
    }

    private func credential(of app: App) throws -> AppCredentialResponse {
        try client.get(path(app) + "/credential", doing: "reading the API key", as: AppCredentialResponse.self)
    }

    private func delete(_ app: App) throws {
        try client.send(.delete, path(app), doing: "deleting app \"\(app.name)\"")
    }

    private func path(_ app: App) -> String { "/sys/v1/apps/\(AdminClient.escaped(app.appID))" }
}
