// SPDX-License-Identifier: Apache-2.0
import CommandSupport
import FortanixAPI
import KMSChains
import KMSFleet
import KMSModel
import KMSTransport

/// What a web server shares by being in a group: keys, other servers and a renewer.
package struct ServerGroup {
    package let id: String
    package let name: String
    /// Whether this command has created it.
    package let isNew: Bool
    /// The names of the other web servers.
    package let servers: [String]
    package let renewer: RenewerRecord?
    private let objects: [Sobject]
    private let sites: [StoredSite]
    private let client: AdminClient

    init(_ group: GroupResponse, isNew: Bool = false, servers: [String], _ client: AdminClient) throws {
        id = group.groupID
        name = group.name
        self.isNew = isNew
        self.servers = servers
        self.client = client
        objects = isNew ? [] : try client.inventory(ofGroup: id)
        let contents: GroupContents = try GroupContents(client, objects: objects)
        renewer = contents.renewer(ofGroup: id)
        sites = contents.sites
    }

    /// The names of its keys, with their earlier versions.
    package var keys: [String] { objects.filter(\.isKey).compactMap(\.name).sorted() }

    var isUnused: Bool { objects.isEmpty && servers.isEmpty }

    /// The servers whose stored chains say that they renew by themselves.
    package var selfRenewingServers: [String] {
        Set(sites.compactMap { $0.record?.renewal == .server ? $0.record?.adoptedBy : nil }).sorted()
    }

    /// Deletes the stored chains of the sites that a server renews into local files. Its next adoption stores the
    /// current ones for the renewer.
    ///
    /// - Returns: the names of the deleted objects.
    package func handOverSites(of server: String) throws -> [String] {
        guard renewer != nil else { return [] }
        let own: [StoredSite] = sites.filter { $0.record?.renewal == .server && $0.record?.adoptedBy == server }
        let names: Set<String?> = Set(own.map { client.certificateName(ofKey: $0.key) })
        var deleted: [String] = []
        for object in objects where object.objType == .certificate && names.contains(object.name) {
            let name: String = object.name ?? ""
            do {
                try client.send(.delete, client.path(of: object), doing: "deleting the outdated chain \"\(name)\"")
            } catch var failure as CommandFailure {
                failure.message += "; \(deleted.count) of \(own.count) were deleted, so repeat the command"
                throw failure
            }
            deleted.append(name)
        }
        return deleted.sorted()
    }
}

extension AdminClient {
    package func inventory(ofGroup id: String) throws -> [Sobject] {
        try all(where: [("group_id", id), ("show_pub_key", "true"), ("show_value", "true")])
    }
}

extension Sobject {
    /// Whether it describes a group's renewer.
    package var isRenewerRecord: Bool { objType == .opaque && customMetadata?[RenewerRecord.field] != nil }

    var isKey: Bool { objType != .certificate && !isRenewerRecord }
}
