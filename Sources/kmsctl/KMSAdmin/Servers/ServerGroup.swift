// SPDX-License-Identifier: Apache-2.0
import CommandSupport
import FortanixAPI
import KMSChains
import KMSFleet
import KMSModel
import KMSSupport
import KMSTransport

/// What a web server shares by being in a group: keys, other servers and a renewer.
package struct ServerGroup {
    /// Nil if the KMS shows only one group at a time.
    let id: String?
    package let name: String
    /// Whether this command has created it.
    package let isNew: Bool
    /// The names of the other web servers.
    package let servers: [String]
    package let renewer: RenewerRecord?
    private let objects: [Sobject]
    package let sites: [StoredSite]
    /// The keys with a CA's certificate.
    let authorities: [String]
    private let kms: any KeyManager

    init(id: String?, name: String, isNew: Bool, servers: [String], objects: [Sobject], _ kms: any KeyManager) throws {
        self.id = id
        self.name = name
        self.isNew = isNew
        self.servers = servers
        self.objects = objects
        self.kms = kms
        let contents: GroupContents? = isNew ? nil : try GroupContents(kms, objects: objects)
        authorities = contents?.authorities.map(\.key) ?? []
        renewer = contents?.renewer(ofGroup: id).flatMap { $0.usesACME ? $0 : nil }
        sites = contents?.sites ?? []
    }

    package var keys: [String] { Self.keyNames(among: objects) }

    /// The names of the keys, without earlier versions.
    static func keyNames(among objects: [Sobject]) -> [String] {
        let keys: [Sobject] = objects.filter { $0.isKey && $0.links?.replacement == nil }
        // An earlier version in Transit is named after its ID.
        return keys.filter { $0.name != $0.kid && $0.name != RenewerRecord.transitKey }.compactMap(\.name).sorted()
    }

    /// Fails unless a server that was given no group may have this one, which has its name.
    ///
    /// - Parameter isOwn: whether `server add` has created it.
    func requireUnused(isOwn: Bool) throws {
        guard !isOwn || !objects.isEmpty || !servers.isEmpty else { return }
        let keyList: String = keys.isEmpty ? "" : ": \(Output.firstFew(keys))"
        let serverList: String = servers.isEmpty ? "" : "; its servers: \(Output.firstFew(servers))"
        throw CommandFailure(
            .refused,
            "the group \"\(name)\" exists, and the server could sign with all of its keys\(keyList)\(serverList)",
            remedy: "Choose another name, or add --group \(name.shellWord).")
    }

    static func conflict(of server: String, withGroups groups: [String]) -> CommandFailure {
        CommandFailure(
            .refused, "the server \"\(server)\" exists, and uses another group: \(Output.firstFew(groups))",
            remedy: "Omit --group, or choose another name.")
    }

    /// Deletes the stored chains of the sites that a server renews into local files. Its next adoption stores the
    /// current ones for the renewer.
    ///
    /// - Returns: the names of the deleted objects.
    package func handOverSites(of server: String) throws -> [String] {
        guard renewer != nil else { return [] }
        let own = sites.filter { $0.record?.adoptedBy == server }.map(kms.corrected).filter {
            $0.record?.renewal == .server
        }
        var deleted: [String] = []
        for site in own {
            do {
                try kms.deleteChain(ofKey: site.key)
            } catch var failure as CommandFailure {
                failure.message += "; \(deleted.count) of \(own.count) were deleted, so repeat the command"
                throw failure
            }
            deleted.append(kms.certificateName(ofKey: site.key) ?? site.key)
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
    var isKey: Bool { objType != .certificate && !isRenewerRecord }
}
