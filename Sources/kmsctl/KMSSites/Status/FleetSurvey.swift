// SPDX-License-Identifier: Apache-2.0
import CommandSupport
import FortanixAPI
import KMSAdmin
import KMSChains
import KMSFleet
import KMSModel
import KMSNginx
import OpenSSLCrypto

/// The table of who serves what, from the stored sites and from handshakes instead of reports.
///
/// Each handshake becomes an entry of a report, so that kmsd's rules judge it.
package struct FleetSurvey {
    private struct Subject {
        var key: String
        var groupID: String?
        var serverName: String?
        var stored: CertificateChain?
        var isDamaged: Bool = false
        /// What each responding server has sent, by its address.
        var sent: [String: Result<CertificateChain, TLSProbe.Failure>] = [:]

        /// Whether the servers may be ahead of the stored chain.
        var hasOwnCertificates: Bool { stored?.standing != .current }
    }

    package private(set) var table: FleetTable = FleetTable()
    private let view: FleetView

    /// - Parameter names: keys or server names; all stored sites if it is empty.
    package init(_ kms: any KeyManager, groupID: String?, names: [String], servers: [FleetProbe]) throws {
        let objects: [Sobject] = try kms.inventory().filter { groupID == nil || $0.groupID == groupID }
        let contents: GroupContents = try GroupContents(kms, objects: objects)
        let keys: [Sobject] = objects.filter(\.isPrivateKey)
        var subjects: [Subject] = try Self.subjects(named: names, in: contents, keys, canProbe: !servers.isEmpty)
        let targets: [FleetProbe.Target] = subjects.map { .init(serverName: $0.serverName, stored: $0.stored) }
        var outages: [String: String] = [:]
        for server in servers {
            do throws(TLSProbe.Failure) {
                for (index, result) in try server.chains(for: targets).enumerated() {
                    subjects[index].sent[server.address] = result
                }
            } catch {
                outages[server.address] = error.reason
            }
        }

        let now: Int64 = Timestamp.now.seconds
        let keysByPublicKey = Dictionary(keys.map { ($0.publicKeyInfo, $0) }) { first, _ in first }
        let groups: [String] = subjects.map { $0.groupID ?? "" }.unique
        var inventory: FleetInventory = FleetInventory()
        for key in keys where inventory.groups[key.groupID ?? ""] == nil {
            inventory.groups[key.groupID ?? ""] = kms.view(key).group
        }
        inventory.keys = subjects.map { subject in
            let chain: CertificateChain? = Self.reference(of: subject, keysByPublicKey)
            let stored: FleetInventory.StoredChain =
                chain.map { .readable(.init($0, storedAt: 0)) } ?? (subject.isDamaged ? .damaged : .missing)
            return FleetInventory.Key(name: subject.key, groupID: subject.groupID ?? "", stored: stored)
        }
        // Nothing shows whether a renewer runs, so it counts as running.
        let renewed: [String] = groups.filter { contents.renewer(ofGroup: $0.isEmpty ? nil : $0) != nil }
        inventory.apps = [
            .init(id: "", name: "", role: .renewer, groups: renewed, managedGroups: renewed, createdAt: now)
        ]
        var reports: [ReceivedReport] = []
        for (number, address) in servers.map(\.address).unique.enumerated() {
            inventory.apps.append(
                .init(id: address, name: address, role: .server, groups: groups, managedGroups: [], createdAt: now))
            var header: ServerReport = ServerReport(.server, host: address, version: "")
            header.problem = outages[address].map { "it does not respond: \($0)" }
            let sites: [SharedSite] = subjects.enumerated().map { index, subject in
                SharedSite(id: index, site: Self.entry(subject, at: address, keysByPublicKey, now: now))
            }
            let time: Int64 = outages[address] == nil ? now : 0
            reports.append(
                ReceivedReport(
                    id: number, appID: address, header: header, sites: sites, lastReport: time))
        }
        view = FleetView(inventory, reports: reports, visibleGroups: nil, clock: FleetClock(now: now))
        table = FleetJudgement(view).table
        table.servers.removeAll { $0.role == .renewer }
    }

    /// What the servers serve, by the key of each site.
    package var servings: [String: [FleetTable.Serving]] {
        Dictionary(grouping: table.servers.flatMap { view.servings(ofApp: $0.app_id, host: nil) }, by: \.site.key)
    }

    private static func subjects(named names: [String], in contents: GroupContents, _ keys: [Sobject], canProbe: Bool)
        throws -> [Subject]
    {
        func subject(_ site: StoredSite) -> Subject {
            let hosts: [String] = site.chain.names.map(\.text).filter { AlternativeName(address: $0) == nil }
            let name: String? = hosts.first { !$0.hasPrefix("*") } ?? hosts.first.map { "www" + $0.dropFirst() }
            return Subject(key: site.key, groupID: site.groupID, serverName: name, stored: site.chain)
        }
        let damaged: [Subject] = contents.damaged.map { entry in
            Subject(key: entry.key, groupID: keys.first { $0.name == entry.key }?.groupID, isDamaged: true)
        }
        guard !names.isEmpty else { return contents.sites.map(subject) + damaged }
        var found: [Subject] = []
        for name in names {
            let host: String? = HostName.parse(name)
            let matches: [StoredSite] = contents.sites.filter { $0.match(name) != nil }
            found += damaged.filter { $0.key == name }
            for site in matches {
                var match: Subject = subject(site)
                if site.key != name, let host { match.serverName = host }
                found.append(match)
            }
            guard matches.isEmpty, !damaged.contains(where: { $0.key == name }) else { continue }
            guard canProbe, let host else { throw FleetTable.noSite(name) }
            found.append(Subject(key: host, serverName: host))
        }
        var seen: Set<String> = []
        return found.filter { seen.insert($0.key).inserted }
    }

    /// The chain that all servers should serve. Without a current stored one, that is the newest of a key in the KMS.
    private static func reference(of subject: Subject, _ keys: [[UInt8]?: Sobject]) -> CertificateChain? {
        guard subject.stored == nil else { return subject.stored }
        let served: [CertificateChain] = subject.sent.values.compactMap { try? $0.get() }
        return served.filter { keys[$0.publicKeyInfo] != nil && covers($0, subject) }
            .max { ($0.validity.lowerBound, $0.expiry, $0.serial) < ($1.validity.lowerBound, $1.expiry, $1.serial) }
    }

    private static func covers(_ chain: CertificateChain, _ subject: Subject) -> Bool {
        subject.serverName.map { [AlternativeName.dns($0)].notCovered(by: chain.names).isEmpty } ?? true
    }

    private static func entry(_ subject: Subject, at address: String, _ keys: [[UInt8]?: Sobject], now: Int64)
        -> ServerReport.Site
    {
        let chain: CertificateChain? = try? subject.sent[address]?.get()
        var fault: (state: FindingKind, cause: String)?
        if case .failure(let failure)? = subject.sent[address] {
            fault = (.handshakeFails, "the handshake failed: \(failure.reason)")
        } else if let chain {
            fault = Self.fault(of: chain, subject, key: keys[chain.publicKeyInfo], now: now)
        }
        var entry: ServerReport.Site = ServerReport.Site(
            key: subject.key, name: subject.serverName ?? subject.key, chain: chain,
            state: (fault?.state ?? .ok).rawValue, isFailure: fault != nil, cause: fault?.cause)
        entry.key = subject.key
        entry.hasOwnCertificate = subject.stored != nil && subject.hasOwnCertificates
        return entry
    }

    private static func fault(of chain: CertificateChain, _ subject: Subject, key: Sobject?, now: Int64)
        -> (state: FindingKind, cause: String)?
    {
        if let stored = subject.stored, stored.leaf.der == chain.leaf.der, chain.issuers.isEmpty,
            !stored.issuers.isEmpty
        {
            return (.notServed, "it sends no intermediates")
        }
        guard covers(chain, subject) else { return (.wrongName, "its certificate is for other names") }
        guard chain.expiry >= now else { return (.expired, "its certificate has expired") }
        return key == nil ? (.keyFile, "the key of its certificate is not in the KMS") : nil
    }
}

extension FleetTable {
    package static func noSite(_ name: String) -> CommandFailure {
        CommandFailure(
            .notFound, "there is no site \"\(name)\"",
            remedy: "See `kmsctl site list`. For a server name without a stored chain, add --connect HOST.")
    }
}
