// SPDX-License-Identifier: Apache-2.0
import KMSChains
import KMSModel

/// What the reports say about one key, and the site's row that follows from it.
struct SiteTally {
    enum RenewerState { case running, silent, missing }

    struct Server {
        /// Differs for each host.
        let number: Int
        let name: String
        /// With the host, if the app has several.
        let title: String
    }

    private typealias Problem = (kind: FindingKind, text: String)

    private static var maxServersNamed: Int { 5 }

    let key: FleetInventory.Key
    var renewalFailure: String?
    var isProven: Bool = false
    var provenAt: Int64?
    private(set) var certificate: CurrentCertificate
    private var renewal: SiteRecord.Renewal? { certificate.renewal }
    private var counts: FleetTable.Counts = FleetTable.Counts()
    private var behind: [String] = []
    private var latest: (server: Int, standing: FleetTable.Serving.Standing)?
    private var reportedName: String?
    /// Whether a server that has not adopted the site depends on the stored chain.
    private var hasFollower: Bool = false

    init(_ key: FleetInventory.Key) {
        self.key = key
        certificate = CurrentCertificate(stored: key.chain)
    }

    /// A server's entries must be added in succession. With several for one key, it has the worst standing.
    mutating func add(_ site: ServerReport.Site, _ standing: FleetTable.Serving.Standing, of server: Server) {
        if reportedName == nil { reportedName = site.name }
        certificate.add(site, ofServer: server.name)
        if site.hasOwnCertificate != true, let adopter = key.chain?.adoptedBy, adopter != server.name {
            hasFollower = true
        }
        let previous: FleetTable.Serving.Standing? = latest?.server == server.number ? latest?.standing : nil
        if let previous {
            guard standing == .failing || previous == .current else { return }
            counts.add(previous, -1)
        }
        counts.add(standing)
        latest = (server.number, standing)
        if standing != .current, previous ?? .current == .current, behind.count < Self.maxServersNamed {
            behind.append(server.title)
        }
    }

    var isServed: Bool { reportedName != nil }

    var isSite: Bool {
        guard case .missing = key.stored else { return true }
        return reportedName != nil || renewalFailure != nil
    }

    private func isOverdue(at now: Int64) -> Bool {
        guard let validity = certificate.validity else { return false }
        return Expiry.overdue.isPassed(by: validity, at: now)
    }

    func isOverdueAtRenewer(at now: Int64) -> Bool { key.chain?.renewal == .renewer && isOverdue(at: now) }

    func row(group: String?, renewer: RenewerState, at now: Int64) -> FleetTable.Site {
        var row = FleetTable.Site(key: key.name)
        row.group_id = key.groupID
        row.group = group
        row.names = key.chain?.names ?? reportedName.map { [$0] } ?? []
        if let chain = key.chain, !chain.isPlaceholder {
            row.serial = chain.serial
            row.not_after = chain.validity.upperBound
        }
        if certificate.isStoredChainOutdated {
            row.is_chain_outdated = true
            row.served_public_key = certificate.firstToExpire?.publicKey
        }
        row.served_not_after = certificate.firstToExpire?.validity.upperBound
        row.effective_not_after = certificate.validity?.upperBound
        row.key_type = certificate.keyType
        row.renewal = renewal?.rawValue
        if renewal == .renewer, !isProven { row.is_unproven = true }
        row.proven_at = provenAt
        row.compromised_at = key.chain?.compromisedAt
        row.servers = counts
        row.behind = behind
        let problems: [Problem] = [renewalProblem(renewer), certificateProblem(at: now)].compactMap(\.self)
        row.problem = problems.isEmpty ? nil : problems.map(\.text).joined(separator: "; ")
        row.problem_kinds = problems.isEmpty ? nil : problems.map(\.kind.name)
        return row
    }

    private func renewalProblem(_ renewer: RenewerState) -> Problem? {
        let serverCount: Int = counts.current + counts.stale + counts.failing + counts.silent
        switch (renewal, renewer) {
        case (.renewer, .missing): return (.noRenewer, "its group has no renewer")
        case (.renewer, .silent): return (.renewerSilent, "the renewer has stopped reporting")
        case (.server, _) where hasFollower || serverCount > 1:
            let adopter: String = key.chain?.adoptedBy ?? "one server"
            return (.unsharedRenewal, "\(adopter) renews it only for itself, but other servers serve it too")
        default: return renewalFailure.map { (.renewalFailed, "the renewal failed: \($0)") }
        }
    }

    private func certificateProblem(at now: Int64) -> Problem? {
        if case .damaged = key.stored { return (.damagedChain, "the stored chain cannot be read") }
        if key.chain?.isPlaceholder == true { return (.placeholder, "it is waiting for its first certificate") }
        guard let expiry = certificate.validity?.upperBound, isOverdue(at: now) else { return nil }
        let time: String = Timestamp(seconds: expiry).rfc3339
        if expiry < now { return (.siteExpiring, "the certificate expired on \(time)") }
        let isAutomatic: Bool = renewal == .renewer || renewal == .server
        return (.siteExpiring, "the certificate \(isAutomatic ? "is overdue for renewal, and " : "")expires on \(time)")
    }
}

extension FleetInventory.Chain {
    /// Whether a reported certificate is this chain's placeholder.
    func isPlaceholder(_ site: ServerReport.Site) -> Bool { isPlaceholder && site.serial == serial }
}

extension FleetTable.Counts {
    mutating func add(_ standing: FleetTable.Serving.Standing, _ amount: Int = 1) {
        switch standing {
        case .current: current += amount
        case .stale: stale += amount
        case .failing: failing += amount
        case .silent: silent += amount
        }
    }
}
