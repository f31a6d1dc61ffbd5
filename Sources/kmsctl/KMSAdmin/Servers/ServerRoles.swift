// SPDX-License-Identifier: Apache-2.0
import CommandSupport
import FortanixAPI
import KMSBackend
import KMSClient
import KMSFleet
import KMSModel
import KMSSupport

/// A web server in a KMS with roles and policies.
struct ServerRoles: ServerEntry {
    let name: String
    private var holder: RoleHolder?
    private let holders: [RoleHolder]
    private let kms: OtherKMS

    fileprivate init(_ name: String, holder: RoleHolder?, among holders: [RoleHolder], _ kms: OtherKMS) {
        self.name = name
        self.holder = holder
        self.holders = holders
        self.kms = kms
    }

    var id: String? { holder.map { "\($0.group)/\($0.name)" } }
    var hasCredential: Bool { holder != nil }
    var isRenewer: Bool { holder?.kind == .renewer }
    var isEnabled: Bool { holder != nil }
    var lastUse: String? { nil }
    var groups: [(id: String, name: String?)] { holder.map { [($0.group, $0.group)] } ?? [] }

    func importExpiry() throws -> Timestamp? {
        guard let holder, !isRenewer else { return nil }
        return try kms.withRoles { try $0.setupExpiry(of: holder, deadline: kms.deadline) }
    }

    func group(named chosen: String?, reusesApp: Bool) throws -> ServerGroup {
        if let holder, let chosen, chosen != holder.group {
            throw ServerGroup.conflict(of: name, withGroups: [holder.group])
        }
        let group: String = holder?.group ?? chosen ?? name
        try kms.refuseAuthorityGroup(group)
        try kms.select(group: group)
        try kms.withRoles {
            try $0.checkNames(of: RoleHolder(.server, name: name, group: group), deadline: kms.deadline)
        }
        let others: [String] = holders.filter { $0.kind == .server && $0.group == group && $0.name != name }.map(\.name)
        guard let found = try kms.selectedGroup() else {
            try kms.createSelectedGroup()
            return try ServerGroup(id: nil, name: group, isNew: true, servers: others, objects: [], kms)
        }
        let described: ServerGroup = try ServerGroup(
            id: nil, name: group, isNew: false, servers: others, objects: kms.inventory(), kms)
        if holder == nil, chosen == nil { try described.requireUnused(isOwn: found.isOwn) }
        return described
    }

    mutating func issueFile(in group: ServerGroup, seconds: Int64) throws -> ServerFile {
        let holder: RoleHolder = RoleHolder(.server, name: name, group: group.name)
        let kms: OtherKMS = kms
        self.holder = holder
        try kms.enableReports(for: holder)
        return try kms.withRoles { roles in
            try roles.create(holder, deadline: kms.deadline)
            return try ServerFile(
                name: holder.name, connection: kms.connection(of: holder),
                apiKey: roles.issue(.signing, of: holder, seconds: nil, deadline: kms.deadline),
                setupKey: roles.issue(.setup, of: holder, seconds: seconds, deadline: kms.deadline))
        }
    }

    func remove() throws -> [String] {
        guard let holder else { return [] }
        try kms.withRoles { try $0.delete(holder, deadline: kms.deadline) }
        try kms.select(group: holder.group)
        guard try kms.selectedGroup() != nil else { return [] }
        let keys: [String] = try ServerGroup.keyNames(among: kms.inventory())
        try kms.withRoles { try $0.deleteUnusedGroup(holder.group, deadline: kms.deadline) }
        return keys
    }
}

extension OtherKMS {
    package func server(named name: String) throws -> any ServerEntry {
        let holders: [RoleHolder] = try withRoles { try $0.holders(deadline: deadline) }
        return ServerRoles(name, holder: holders.first { $0.kind == .server && $0.name == name }, among: holders, self)
    }

    package func servers(including others: Set<String>) throws -> [any ServerEntry] {
        try withRoles { try $0.holders(deadline: deadline) }.map {
            ServerRoles(
                $0.title, holder: $0, among: [], self)
        }.sorted { $0.name < $1.name }
    }

    package func serversWithRoles() throws -> [String]? {
        do {
            let holders = try withRoles { try $0.holders(deadline: deadline) }
            return holders.filter { $0.kind == .server && $0.group == slot.group }.map(\.name)
        } catch let failure as CommandFailure where failure.cause == .denied {
            return nil
        }
    }

    package func endImports() throws { try withRoles { try $0.endOwnSetup(deadline: deadline) } }
}
