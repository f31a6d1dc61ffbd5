// SPDX-License-Identifier: Apache-2.0
import CommandSupport
import KMSChains
import KMSModel
import KMSNginx
import KMSServices
import KMSServing
import OpenSSLCrypto

/// What else on this machine a takeover concerns: other certificates, programs that read a site's files, and jobs.
struct Neighbors {
    private let clients: [[UInt8]: [OtherACMEClient]]
    private let jobs: [ScheduledJob]
    /// The clients of valid certificates that this run does not adopt, by each of their names.
    private var remaining: [String: [OtherACMEClient]] = [:]
    private let users: FileUsers
    /// The files with a copy of each key, by its digest.
    private var copies: [String: [String]] = [:]
    private let nginx: LocalNginx
    private let planner: ServicePlanner
    private var configuration: NginxConfiguration { nginx.configuration }

    /// - Parameter adopted: those of the groups that this run adopts.
    init(_ nginx: LocalNginx, _ groups: [CertificateGroup], adopted: [CertificateGroup]) {
        self.nginx = nginx
        planner = ServicePlanner(instance: nginx.isDefault ? nil : nginx.path.realPath, searchRoot: nginx.searchRoot)
        let directives = Set(groups.flatMap(\.members).flatMap { [$0.use.directive, $0.pair.certificate] })
        let files = directives.map { nginx.configuration.resolve($0.value) }
        let jobs = ScheduledJob.all(root: nginx.searchRoot)
        let clients = OtherACMEClient.find(near: files, root: nginx.searchRoot, jobs: jobs)
        let own = groups.flatMap { clients[$0.chain.publicKeyInfo] ?? [] }
        let searched = own.flatMap(\.paths) + files.filter { !nginx.owns($0) }
        // HAProxy needs key and chain in one file, and other programs a file that their user can read.
        if ServiceProgram.isAnyInstalled(below: nginx.searchRoot) {
            let digests = adopted.filter(\.hasKeyFile).map(\.chain.publicKeyDigest)
            copies = KeyCopies.find(Set(digests), besides: searched, nginx)
        }
        users = FileUsers(
            nginx, of: searched + copies.values.joined(), except: directives,
            ignoring: own.flatMap(\.directories).unique)
        self.jobs = jobs.filter(\.orders)
        self.clients = clients
        let keys = Set(adopted.map(\.chain.publicKeyInfo))
        for client in clients.filter({ !keys.contains($0.key) }).values.joined()
        where client.expiry > Timestamp.now.seconds {
            for name in client.names { remaining[name, default: []].append(client) }
        }
    }

    func clients(of group: CertificateGroup) -> [OtherACMEClient] { clients[group.chain.publicKeyInfo] ?? [] }

    /// The configuration files of other programs that appear to use the group's certificate or key.
    func users(of group: CertificateGroup) -> [String] {
        let files = group.members.flatMap { [$0.pair.certificate.value, $0.use.directive.value] }.map(
            configuration.resolve)
        return (clients(of: group).flatMap(\.paths) + files).flatMap(users.users).unique
    }

    func offer(for group: CertificateGroup) -> ServiceOffer {
        let usersOfCopies = (copies[group.chain.publicKeyDigest] ?? []).flatMap(users.users)
        return ServiceOffer(for: group, users: users(of: group), usersOfCopies: usersOfCopies, planner, nginx)
    }

    /// The other certificates whose renewal fails once NGINX answers every challenge for the group's names.
    func losses(byChallengesFor group: CertificateGroup, port: UInt16) -> [String] {
        group.chain.names.map(\.text).flatMap { name in
            (remaining[name] ?? []).filter { $0.dependsOnNginx(onPort: port) }.map {
                "the renewal of \($0.file), whose certificate also has \(name)"
            }.sorted()
        }
    }

    /// Fails if a job would order the client's certificate at each run, and returns warnings about unclear jobs.
    func checkJobs(of client: OtherACMEClient) throws -> [String] {
        guard !jobs.isEmpty else { return [] }
        let all = Array(clients.values.joined())
        let files = jobs.filter { $0.orders(for: client, among: all) }.map(\.file).unique
        guard files.isEmpty else {
            throw CommandFailure(
                .refused,
                "\(files.joined(separator: " and ")) would start \(client.name) for it, and order a certificate at every run",
                remedy: "Remove that command, and adopt the site again.")
        }
        return jobs.filter { $0.hasUnknownNames && $0.client.rawValue == client.name }.map(\.file).unique.map {
            "Warning: \($0) starts \(client.name) for names in a variable. Remove this site there, or every run orders a certificate."
        }
    }
}
