// SPDX-License-Identifier: Apache-2.0
import CommandSupport
import FortanixAPI
import KMSAdmin
import KMSChains
import KMSFleet
import KMSModel
import KMSServing
import OpenSSLCrypto

/// Makes a handshake for each stored site with each given server, for a KMS that has no reports.
package struct FleetSurvey {
    private typealias Keys = [[UInt8]?: Sobject]

    private struct Subject {
        var key: String
        var groupID: String?
        var serverName: String?
        var stored: CertificateChain?
        var isDamaged: Bool = false
        /// What each responding server has sent, by its address.
        var sent: [String: Result<CertificateChain, TLSProbe.Failure>] = [:]
    }

    package let result: ProbedFleet

    /// - Parameter names: keys or server names; all stored sites if it is empty.
    package init(_ kms: any KeyManager, groupID: String?, names: [String], servers: [FleetProbe]) throws {
        let objects = try kms.inventory().filter { groupID == nil || $0.groupID == groupID }
        let contents = try GroupContents(kms, objects: objects)
        let privateKeys = objects.filter(\.isPrivateKey)
        let keys: Keys = Dictionary(privateKeys.map { ($0.publicKeyInfo, $0) }) { first, _ in first }
        var subjects = try Self.subjects(named: names, in: contents, privateKeys, canProbe: !servers.isEmpty)
        let outages = Self.shakeHands(for: &subjects, with: servers)

        var inventory = FleetInventory()
        for key in privateKeys where inventory.groups[key.groupID ?? ""] == nil {
            inventory.groups[key.groupID ?? ""] = kms.view(key).group
        }
        inventory.keys = subjects.map {
            .init(name: $0.key, groupID: $0.groupID ?? "", stored: Self.expected($0, keys))
        }
        inventory.keys += (names.isEmpty ? contents.authorities : []).map {
            .init(name: $0.key, groupID: $0.groupID ?? "", stored: .readable(.init($0.chain, storedAt: 0)))
        }
        let renewed = subjects.map(\.groupID).unique.filter { contents.renewer(ofGroup: $0) != nil }
        let now = Timestamp.now.seconds
        let served = subjects.filter { $0.stored?.isOnlyForClients != true }
        let answers = servers.map(\.address).unique.map { address in
            (address, served.map { Self.entry($0, at: address, keys, now: now) }, outages[address])
        }
        result = ProbedFleet(inventory, renewedGroups: Set(renewed.map { $0 ?? "" }), servers: answers, at: now)
    }

    /// Returns why each server that does not respond has failed, by its address.
    private static func shakeHands(for subjects: inout [Subject], with servers: [FleetProbe]) -> [String: String] {
        let targets = subjects.map { ($0.serverName, $0.stored) }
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
        return outages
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

    /// The chain that all servers should serve. Without a stored one, that is the newest of a key in the KMS.
    private static func expected(_ subject: Subject, _ keys: Keys) -> FleetInventory.StoredChain {
        let served = subject.sent.values.compactMap { try? $0.get() }
        let newest = served.filter { keys[$0.publicKeyInfo] != nil && covers($0, subject) }
            .max { ($0.validity.lowerBound, $0.expiry, $0.serial) < ($1.validity.lowerBound, $1.expiry, $1.serial) }
        guard let chain = subject.stored ?? newest else { return subject.isDamaged ? .damaged : .missing }
        return .readable(.init(chain, storedAt: 0))
    }

    private static func covers(_ chain: CertificateChain, _ subject: Subject) -> Bool {
        subject.serverName.map { [AlternativeName.dns($0)].notCovered(by: chain.names).isEmpty } ?? true
    }

    private static func entry(_ subject: Subject, at address: String, _ keys: Keys, now: Int64)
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
        entry.hasOwnCertificate = subject.stored.map { $0.standing != .current }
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
