// SPDX-License-Identifier: Apache-2.0
import CommandSupport
import FortanixAPI
import KMSChains
import KMSFleet
import KMSModel

/// Whether web servers sign with a key, by their reports.
package enum KeyUse: Equatable {
    case unused
    case used(by: [String])
    case unknown(cause: String)
    /// No server of this KMS ever reports.
    case neverReported

    /// A step that needs the proof that no server is affected.
    package enum Step {
        case deletion, keyRevocation, certificateRevocation

        fileprivate var remedy: String {
            switch self {
            case .deletion: "Remove its server block or its other uses there, and run `kmsctl nginx sync`."
            case .keyRevocation:
                "Replace the key, or remove its uses there, and run `kmsctl nginx sync`. For a stolen key, add --compromised."
                    + " `kmsctl key disable` stops a key reversibly."
            case .certificateRevocation:
                "Replace it with `kmsctl cert renew --force`, run `kmsctl nginx sync` there, and revoke it with --serial."
                    + " To revoke it while it is served, add --force."
            }
        }
    }

    /// - Parameters:
    ///   - servers: the machines of the key's group.
    ///   - listed: further servers that have a credential for that group.
    package init(users: [String], servers: [FleetTable.Server], listed: [String]) {
        guard users.isEmpty else {
            self = .used(by: users.unique)
            return
        }
        let known = Set(servers.map(\.name))
        let gaps =
            servers.filter { $0.role == .server }.compactMap(Self.gap)
            + listed.filter { !known.contains($0) }.map { "\($0) sends no reports" }
        self = gaps.isEmpty ? .unused : .unknown(cause: Output.firstFew(gaps.unique))
    }

    private static func gap(inReportOf server: FleetTable.Server) -> String? {
        guard server.last_report != nil else { return "\(server.name) has never reported" }
        guard !server.is_silent else { return "\(server.name) has stopped reporting" }
        if server.predates_restore == true { return "\(server.name) has not reported since the restore" }
        if server.unmanaged_keys?.count == ServerReport.maxUnmanagedKeys {
            return "\(server.name) uses more keys than a report can list"
        }
        if server.unmanaged_keys?.contains(ServerReport.unidentifiedKey) == true {
            return "\(server.name) has a directive whose key kmsctl cannot identify"
        }
        return server.problem.map { "\(server.name) reports a problem (\($0))" }
    }

    /// Refuses a step that would stop a site.
    ///
    /// - Parameter needsProof: also refuses it if a server's use is unknown.
    package func permit(_ step: Step, of title: String, needsProof: Bool = true) throws {
        switch self {
        case .used(let users):
            throw CommandFailure(
                .refused, "these servers still use \(title): \(Output.firstFew(users))", remedy: step.remedy)
        case .unknown(let cause) where needsProof:
            let verb: String = step == .deletion ? "delete" : "revoke"
            throw CommandFailure(
                .refused, "servers may still use \(title): \(cause)",
                remedy: "Check `kmsctl server list`. Run `kmsctl nginx sync` on each server, and"
                    + " `kmsctl server remove` for a retired one. To \(verb) it without that proof, add --force."
            )
        case .unknown, .unused, .neverReported: return
        }
    }
}

/// The machines of each group, read once for all keys of a command.
package final class KnownServers {
    private var reported: [String?: [FleetTable.Server]?] = [:]
    private var listed: [String]?

    package init() {}

    fileprivate func reported(inGroup id: String?, _ kms: any KeyManager) throws -> [FleetTable.Server]? {
        if let known = reported[id] { return known }
        let servers = try kms.reportedServers(ofGroup: id)
        reported[id] = .some(servers)
        return servers
    }

    fileprivate func listed(_ kms: any KeyManager) throws -> [String] {
        let names = try listed ?? kms.serversWithRoles() ?? []
        listed = names
        return names
    }
}

extension KeyManager {
    /// Refuses to delete or revoke what servers use, or might. A forced step only names those servers.
    package func permit(_ step: KeyUse.Step, of targets: [KeyTarget], isForced: Bool) throws {
        guard !isForced else { return noteServers(of: targets) }
        let known = KnownServers()
        for target in targets where target.isAltered { try use(of: target, known).permit(step, of: target.name) }
    }

    func use(of target: KeyTarget, _ known: KnownServers) throws -> KeyUse {
        guard storesChains, let key = try target.object ?? existing(target.id) else { return .neverReported }
        // Transit changes a key by its name, with all versions.
        return try use(of: key, allVersions: key.kid != target.id, known)
    }

    /// Whether servers send this certificate to their clients.
    package func use(of chain: CertificateChain, ofKey name: String, isCurrent: Bool) throws -> KeyUse {
        guard storesChains, let key = try existing(name) else { return .neverReported }
        do {
            if let servers = try reportedServers(ofGroup: key.groupID), let servings = try servings(ofKey: name) {
                let serial: String = ServerReport.bounded(chain.serial)
                var users: [String] = servings.filter { ($0.site.serial ?? serial) == serial }.map(\.title)
                if isCurrent { users += try unmanagedUsers(of: key, allVersions: false, among: servers) }
                return KeyUse(users: users, servers: servers, listed: try serversWithRoles() ?? [])
            }
        } catch let failure as CommandFailure where failure.isRefusal {}
        // A server that renews by itself sees no reports, and must be able to revoke what it has replaced.
        return isCurrent ? try use(of: key, allVersions: true) : .neverReported
    }

    /// - Parameter allVersions: false for only this version of the key.
    package func use(of key: Sobject, allVersions: Bool, _ known: KnownServers = KnownServers()) throws -> KeyUse {
        guard storesChains else { return .neverReported }
        if key.objType == .certificate { return try use(ofChain: key, known) }
        guard key.isPrivateKey else { return .neverReported }
        let name = name(of: key)
        do {
            guard let servers = try known.reported(inGroup: key.groupID, self), var servings = try servings(ofKey: name)
            else {
                return try useWithoutReports(ofKey: name)
            }
            if !allVersions {
                let digest = try key.publicKeyDigest()
                servings.removeAll { $0.site.publicKey != nil && $0.site.publicKey != digest }
            }
            let users = try servings.map(\.title) + unmanagedUsers(of: key, allVersions: allVersions, among: servers)
            return KeyUse(users: users, servers: servers, listed: try known.listed(self))
        } catch let failure as CommandFailure where failure.isRefusal {
            return try hiddenUse(ofKey: name, cause: failure.message)
        }
    }

    /// The servers of a site need its current chain for each renewal, and for a new server.
    private func use(ofChain object: Sobject, _ known: KnownServers) throws -> KeyUse {
        let name = String((object.name ?? "").dropLast(certificateName(ofKey: "")?.count ?? 0))
        guard certificateName(ofKey: name) == object.name, object.isUsable, let key = try existing(name),
            key.isPrivateKey, key.groupID == object.groupID
        else { return .neverReported }
        return try use(of: key, allVersions: true, known)
    }

    /// The servers that name the key outside their sites, as with an engine URI.
    private func unmanagedUsers(of key: Sobject, allVersions: Bool, among servers: [FleetTable.Server]) throws
        -> [String]
    {
        guard servers.contains(where: { $0.unmanaged_keys != nil }) else { return [] }
        var versions = [key]
        if allVersions { versions += try inventory().filter { $0.isPrivateKey && name(of: $0) == name(of: key) } }
        let digests = Set(try versions.map { try $0.publicKeyDigest() })
        return servers.filter { !digests.isDisjoint(with: $0.unmanaged_keys ?? []) }.map(\.name)
    }

    private func useWithoutReports(ofKey name: String) throws -> KeyUse {
        let cause = try causeOfMissingReports()
        guard let listed = try serversWithRoles() else {
            return try hiddenUse(
                ofKey: name, cause: cause ?? "this token can list neither the servers nor their reports")
        }
        guard listed.isEmpty else { return .unknown(cause: cause ?? "\(Output.firstFew(listed)) cannot report") }
        guard let cause else { return .neverReported }
        return try hiddenUse(ofKey: name, cause: cause)
    }

    /// Other programs delete their keys with credentials that see no reports. So only a site's key is then in doubt.
    private func hiddenUse(ofKey name: String, cause: String) throws -> KeyUse {
        try chain(ofKey: name)?.notes.site == nil ? .neverReported : .unknown(cause: cause)
    }
}
