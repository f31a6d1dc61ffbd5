// SPDX-License-Identifier: Apache-2.0
import CommandSupport
import KMSAdmin
import KMSChains
import KMSFleet

/// A group's web servers, as they last reported.
package struct GroupServers {
    private var servers: [FleetTable.Server] = []
    /// Whether the KMS keeps reports.
    package private(set) var hasReports: Bool = false

    package init() {}

    package init(ofGroup id: String?, _ kms: any KeyManager) throws { self.init(try kms.reportedServers(ofGroup: id)) }

    package init(_ all: [FleetTable.Server]?) {
        hasReports = all != nil
        servers = all?.filter { $0.role == .server } ?? []
    }

    private var live: [FleetTable.Server] { servers.filter { $0.last_report != nil && !$0.is_silent } }

    /// Those of them that can answer a challenge.
    private var withNginx: [FleetTable.Server] { live.filter { $0.lacks_nginx != true } }

    /// The servers that have never reported, such as those that are not adopted.
    package var unknown: [String] { servers.filter { $0.last_report == nil }.map(\.name) }

    /// Whether the group has servers, but none of them has ever reported.
    package var awaitsFirstAdoption: Bool { !servers.isEmpty && unknown.count == servers.count }

    /// The names of the live servers that answer this account's challenges.
    func answering(for thumbprint: String) -> [String] {
        live.filter { $0.challenges?.thumbprint == thumbprint }.map(\.name).unique.sorted()
    }

    package func allAnswer(for thumbprint: String) -> Bool {
        unknown.isEmpty && withNginx.allSatisfy { $0.challenges?.thumbprint == thumbprint }
    }

    /// Whether this machine is one of them.
    package var includesThisMachine: Bool { servers.contains { $0.host == ServerReport.hostName } }

    /// A server's name, with its host if several share that name.
    package func title(of name: String, host: String?) -> String {
        guard let host, servers.count(where: { $0.name == name }) > 1 else { return name }
        return "\(name) (\(host))"
    }

    /// What one of these servers has reported as its last sync's failure.
    package func problem(ofAny titles: [String]) -> String? {
        for server in live {
            let title = title(of: server.name, host: server.host)
            if titles.contains(title), let problem = server.problem { return "\(title) reports: \(problem)" }
        }
        return nil
    }

    /// The servers that an order for these names waits for.
    package func unready(for names: [String], after chain: CertificateChain?, thumbprint: String) -> [String] {
        awaitsFirstAdoption ? unknown : unsynced(for: names, after: chain, thumbprint: thumbprint)
    }

    /// The live servers that would fail an HTTP challenge for one of these names.
    private func unsynced(for names: [String], after chain: CertificateChain?, thumbprint: String) -> [String] {
        let served: Set<String> = Set(chain?.establishedNames ?? [])
        let new: [String] = names.filter { !served.contains($0) }
        return withNginx.filter { server in
            guard let challenges = server.challenges else { return !new.isEmpty }
            return challenges.thumbprint != thumbprint || !Set(challenges.newNames).isSuperset(of: new)
        }.map { title(of: $0.name, host: $0.host) }.unique
    }

    /// The likely causes of a failed HTTP challenge.
    func challengeRemedy(for names: [String], after chain: CertificateChain?, thumbprint: String) -> String {
        let outdated: [String] = withNginx.filter { $0.challenges == nil }.map(\.name)
        let groups: [(cause: String, servers: [String])] = [
            ("Not adopted", unknown),
            ("Not synced", (unsynced(for: names, after: chain, thumbprint: thumbprint) + outdated).unique),
            ("No recent report", servers.filter { $0.is_silent && $0.last_report != nil }.map(\.name).unique),
        ]
        return
            "Check that each name's DNS records lead to this group's web servers, and that no firewall blocks the CA."
            + " Every server behind the load balancer must answer:"
            + " run `kmsctl nginx adopt` on one that is not adopted, and `kmsctl nginx sync` on the others."
            + " A server does not answer for a name that it still serves with another certificate."
            + groups.filter { !$0.servers.isEmpty }.map { " \($0.cause): \(Output.firstFew($0.servers))." }.joined()
    }
}
