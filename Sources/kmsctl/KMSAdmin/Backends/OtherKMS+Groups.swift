// SPDX-License-Identifier: Apache-2.0
import CommandSupport
import KMSBackend
import KMSClient
import KMSSupport
import KMSTransport

/// The groups of a KMS that shows one at a time, and the addresses at which other machines reach it.
extension OtherKMS {
    func withRoles<Value>(_ body: (any RoleAdministration) throws -> Value) throws -> Value {
        guard let roles = backend.roleAdministration else { throw Self.lackOfServers }
        do {
            return try perform { try body(roles) }
        } catch var failure as CommandFailure where failure.cause == .denied {
            failure.remedy =
                "Set BAO_ADDR and BAO_TOKEN, or VAULT_ADDR and VAULT_TOKEN, as an administrator. openbao.md has the policy."
            throw failure
        }
    }

    package func groupNames() throws -> [String] { try withRoles { try $0.groups(deadline: deadline) }.map(\.name) }

    package func id(ofGroup name: String) throws -> String? {
        guard slot.group != name else { return nil }
        throw CommandFailure(.input, "this KMS has no groups", remedy: "Omit --group.")
    }

    /// Returns nil if it does not exist.
    func selectedGroup() throws -> KeyGroup? {
        try withRoles { try $0.groups(deadline: deadline) }.first { $0.name == slot.group }
    }

    func createSelectedGroup() throws {
        try withRoles { try $0.createGroup(slot.group ?? "", deadline: deadline) }
    }

    /// Selects the one group that kmsctl has created, or else the only one.
    func selectOnlyGroup() throws {
        let groups: [KeyGroup]
        do {
            groups = try withRoles { try $0.groups(deadline: deadline) }
        } catch let failure as CommandFailure where failure.cause == .denied {
            return
        }
        let own: [KeyGroup] = groups.filter(\.isOwn)
        let candidates: [String] = (own.isEmpty ? groups.filter { !$0.isForAuthority } : own).map(\.name)
        hasDefaultGroup = true
        guard candidates.count > 1 else { return try candidates.forEach(select) }
        throw CommandFailure(
            .input, "the KMS has several groups: \(Output.firstFew(candidates))",
            remedy: "Set \(TargetResolver.groupVariable) to one of them.")
    }

    /// The holder gets all nodes, unless this command uses another address, such as that of a load balancer.
    func connection(of holder: RoleHolder) throws -> SavedConnection {
        var connection: SavedConnection = SavedConnection(slot)
        connection.backendSettings = try withRoles { $0.settings(of: holder) }
        connection.endpoints = try allEndpoints(among: liveNodes()) ?? slot.endpoints
        return connection
    }

    package func causeOfMissingNodes() throws -> String? {
        let nodes = try liveNodes()
        guard !nodes.isEmpty else { return "this token cannot read sys/ha-status in the root namespace" }
        guard allEndpoints(among: nodes) != nil else {
            return "this address is no node's api_addr, which is fine for a load balancer"
        }
        do {
            guard let count = try withRoles({ try $0.memberCount(deadline: deadline) }), count > nodes.count else {
                return nil
            }
            return "only \(nodes.count) of its \(count) nodes are running"
        } catch let failure as CommandFailure where failure.cause == .denied {
            return "this token cannot read sys/storage/raft/configuration, which lists stopped nodes"
        }
    }

    package func liveNodes() throws -> [String] {
        try withRoles { $0.nodes(deadline: deadline) }.compactMap(SavedConnection(slot).endpoint)
    }

    /// Returns nil if this command's address is none of the nodes.
    private func allEndpoints(among nodes: [String]) -> [String]? {
        let isLocal = slot.endpoints.allSatisfy(Target.isLoopback) && !nodes.contains(where: Target.isLoopback)
        if isLocal, !nodes.isEmpty { return nodes }
        return SavedConnection(slot).sharesEndpoint(with: nodes) ? (slot.endpoints + nodes).unique : nil
    }
}
