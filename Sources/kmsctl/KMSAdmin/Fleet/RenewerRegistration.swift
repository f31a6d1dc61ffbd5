// SPDX-License-Identifier: Apache-2.0
import CommandSupport
import FortanixAPI
import FoundationEssentials
import KMSBackend
import KMSFleet
import KMSModel
import KMSSupport
import KMSTransport

/// A group's renewer in kmsd or DSM: its app, and the object with its record.
struct RenewerRegistration: RenewerEntry {
    private let group: GroupResponse
    private let name: String
    private var app: App?
    private var object: Sobject?
    private let client: AdminClient

    /// It signs CSRs, and replaces a chain by a rotation that deactivates the old one.
    private static var permissions: [String] { ["SIGN", "CREATE_SOBJECTS", "ROTATE_SOBJECTS", "REVOKE_SOBJECTS"] }

    /// Returns nil if there is no such group.
    static func find(group name: String, _ client: AdminClient) throws -> RenewerRegistration? {
        guard case .user = client.identity else {
            throw CommandFailure(
                .refused, "only a user can change a renewer, because web servers trust no app with that",
                remedy:
                    "Omit the API key, and run `kmsctl login`. With Fortanix DSM, this step needs a user without two-factor authentication."
            )
        }
        let group: GroupResponse
        do {
            group = try client.group(named: name)
        } catch let failure as CommandFailure where failure.code == .notFound {
            return nil
        }
        if group.isForAuthority { try client.refuseAuthorityGroup(group.name, with: [group.name]) }
        return try RenewerRegistration(group, client)
    }

    static func create(group name: String, _ client: AdminClient) throws -> RenewerRegistration {
        let body: [String: String] = ["name": name, "description": "Created by kmsctl renewer setup"]
        return try RenewerRegistration(
            client.send(.post, "/sys/v1/groups", body: body, doing: "creating the group", as: GroupResponse.self),
            client)
    }

    private init(_ group: GroupResponse, _ client: AdminClient) throws {
        self.group = group
        self.client = client
        let standard: String = RenewerRecord.name(ofGroup: group.name)
        // A group can have been renamed.
        let records: [Sobject] = try client.all(
            Sobject.self, where: [("group_id", group.groupID), ("obj_type", "OPAQUE")])
        object = try records.soleRenewerRecord() ?? client.existing(standard)
        let name: String = object?.name ?? standard
        self.name = name
        app = try client.all(App.self, where: [("group_permissions", "true")]).first { $0.name == name }
        if let object, object.groupID != group.groupID || !object.isRenewerRecord {
            throw CommandFailure(
                .refused, "the object \"\(name)\" exists, and is not this group's renewer record",
                remedy: "Check who created it with `kmsctl audit`, and delete it with `kmsctl key delete`.")
        }
        if let app, app.appType != ServerAppType.renewer || app.defaultGroup ?? group.groupID != group.groupID {
            throw CommandFailure(
                .refused, "the app \"\(name)\" exists, and is not this group's renewer",
                remedy: "If nothing uses it, delete it with `kmsctl app delete`.")
        }
    }

    var groupName: String { group.name }
    var groupID: String? { group.groupID }
    var identity: String? { name }
    var exists: Bool { app != nil || object != nil }

    var record: RenewerRecord? { RenewerRecord(text: object?.customMetadata?[RenewerRecord.field]) }

    func checkIdentity() throws {
        try client.checkAPIKeysAreReadable(in: group)
        guard let app else { return }
        guard app.enabled else {
            throw CommandFailure(
                .refused, "the app \"\(name)\" is disabled, so its API key may be stolen",
                remedy: "To get a new API key and ACME account, add --new-account.")
        }
        guard case .permissions(let grants) = app.groups, case let held = grants[group.groupID] ?? [],
            case let missing = Self.permissions.filter({ !held.contains($0) }), !missing.isEmpty
        else { return }
        let grant: String = "\(group.name)=\(Self.permissions.joined(separator: ","))"
        throw CommandFailure(
            .refused, "the app \"\(name)\" lacks \(missing.joined(separator: ", "))",
            remedy: "Run: kmsctl app update \(name.shellWord) --group \(grant.shellWord)")
    }

    /// Deleting the earlier app ends its API key, its sessions and its reports.
    mutating func credential(replacing: Bool, saved: Secret?) throws -> Secret? {
        if replacing || app == nil {
            try deleteApp()
            app = try client.createApp(
                name, type: ServerAppType.renewer, grant: [group.groupID: Self.permissions], like: app)
        }
        return try app.map(client.apiKey)
    }

    func permit(_ authority: Authority) throws {
        guard let app, let id = authority.key.groupID, !app.groups.ids.contains(id) else { return }
        var request = AppRequest()
        request.addGroups = .permissions([id: ["SIGN"]])
        try client.send(.patch, client.path(of: app), body: request, doing: "letting \"\(name)\" sign as the CA")
    }

    func connection() -> SavedConnection { SavedConnection(client.target.slot) }

    func publish(_ new: RenewerRecord) throws -> Bool {
        guard new != record || object?.enabled != true else { return false }
        var request: SobjectRequest = SobjectRequest()
        request.customMetadata = [RenewerRecord.field: try Output.compact(new)]
        request.enabled = true
        if let object {
            try client.send(.patch, client.path(of: object), body: request, doing: "updating \"\(name)\"")
            return true
        }
        request.name = name
        request.description = "Tells the web servers which ACME account renews the group's sites"
        request.objType = .opaque
        request.groupID = group.groupID
        request.keyOps = []
        request.value = Data(RenewerRecord.field.utf8)
        _ = try client.create(request)
        return true
    }

    func remove() throws {
        try deleteApp()
        if let object { try client.erase(object.keyID.text, doing: "deleting \"\(name)\"") }
    }

    private func deleteApp() throws { if let app { try client.delete(app) } }
}

extension AdminClient {
    package func renewerEntry(ofGroup name: String) throws -> (any RenewerEntry)? {
        try RenewerRegistration.find(group: name, self)
    }

    package func newRenewerEntry(ofGroup name: String) throws -> any RenewerEntry {
        try RenewerRegistration.create(group: name, self)
    }
}
