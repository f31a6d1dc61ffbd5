// SPDX-License-Identifier: Apache-2.0
import CommandSupport
import KMSAdmin
import KMSChains
import KMSClient
import KMSFleet
import KMSHealth
import KMSRenewal
import KMSSupport
import OpenSSLCrypto

/// The one look at a machine's servers, for status, doctor, `nginx status`, `nginx check`, `service list` and sync's report.
package struct Survey {
    package struct Scope {
        package let servers: (ServerName) -> Bool
        package let sites: ([InstalledSite]) throws -> [InstalledSite]

        /// - Parameter sites: selects among the installations of these servers.
        package init(
            servers: @escaping (ServerName) -> Bool = { _ in true },
            sites: @escaping ([InstalledSite]) throws -> [InstalledSite] = { $0 }
        ) {
            self.servers = servers
            self.sites = sites
        }
    }

    package enum Depth {
        /// One handshake for each site, without a look at the timers.
        case signature
        case everySite
        /// Handshakes for as long as this, and first for the sites in trouble.
        case sample(milliseconds: Int)
        /// A sample that can raise an alarm, so a stopped server gets some seconds.
        case alarm
    }

    package let statuses: [SiteStatus]
    /// How many sites had no time for a handshake.
    package private(set) var quickOnly: Int = 0
    package let unreadable: [UnreadableServer]
    private let servers: [any Server]
    private let start: UInt64 = Deadline.now
    package let observer: Observer
    private var machine: Machine { observer.machine }
    private var now: Int64 { observer.host.rules.now }

    /// With more sites, a server's test takes seconds.
    package static var maxSitesForQuickTest: Int { 100 }

    package init(_ machine: Machine, of scope: Scope = Scope(), _ depth: Depth) throws {
        observer = Observer(machine)
        servers = machine.servers.filter { scope.servers($0.name) }
        unreadable = machine.unreadable.filter { scope.servers($0.name) }
        let sites: [InstalledSite]
        do {
            sites = try scope.sites(servers.flatMap(\.installations))
        } catch {
            throw unreadable.first?.cause ?? CommandFailure(error)
        }
        var milliseconds: Int?
        switch depth {
        case .signature, .everySite: break
        case .sample(let limit): milliseconds = limit
        case .alarm:
            // A second would not cover a large server either.
            milliseconds = sites.count > Self.maxSitesForQuickTest ? 0 : 1_000
            observer.restartWait = RestartWait(seconds: machine.settings.restartSeconds)
        }
        if case .signature = depth {
        } else {
            observer.timers = Timers()
            observer.listenerLimit = milliseconds == nil ? .max : Observer.routineListenerLimit
        }
        (statuses, quickOnly) = observer.check(sites, milliseconds: milliseconds)
    }

    /// What a sync has seen.
    package init(_ observer: Observer, statuses: [SiteStatus]) {
        self.observer = observer
        self.statuses = statuses
        servers = observer.machine.servers
        unreadable = observer.machine.failedServers
    }

    /// Whether the machine has no TLS site, and belongs to no group.
    package var isEmpty: Bool { statuses.isEmpty && unreadable.isEmpty && machine.connection == nil }

    private func statuses(of server: any Server) -> [SiteStatus] { statuses.filter { $0.site.server == server.name } }

    /// A block with one reverted line also appears as a site of its own.
    var distinctSites: [SiteStatus] {
        let reverted = Set(statuses.filter { $0.state == .reverted }.map(\.site.keyFile))
        guard !reverted.isEmpty else { return statuses }
        return statuses.filter {
            $0.site.isManaged || reverted.isDisjoint(with: [$0.site.keyFile, $0.site.certificateFile])
        }
    }

    private var slots: [(slot: SlotView, sites: [SiteStatus])] {
        var byLabel = Dictionary(grouping: statuses.filter(\.site.usesKMS)) { $0.site.slot ?? observer.host.firstSlot }
        if byLabel.isEmpty, machine.connection != nil { byLabel[nil] = [] }
        return byLabel.sorted { $0.key ?? "" < $1.key ?? "" }.compactMap { label, sites in
            observer.slot(labeled: label).map { ($0, sites) }
        }
    }

    // MARK: Probes

    /// - Parameter isThorough: whether to run the probes that start programs, sign, or contact the CA.
    package func probe(isThorough: Bool) -> MachineFacts {
        var facts = probeServers(isThorough: isThorough)
        if let failure = observer.formerKeys.failure { facts.failedProbes.append(failure) }
        for (slot, sites) in slots {
            facts.probe(slot, serving: sites, isThorough: isThorough) { settings in
                servers.flatMap { $0.findings(about: settings, at: now) }
            }
        }
        for server in servers {
            server.probeUpkeep(of: statuses(of: server), by: observer, isThorough: isThorough, into: &facts)
        }
        return facts
    }

    /// The probes that need no KMS.
    package func probeServers(isThorough: Bool) -> MachineFacts {
        var facts = MachineFacts()
        for directory in (servers.map(\.directory) + [machine.stateDirectory]).unique { facts.probeDisk(of: directory) }
        facts.addIssuerDates(of: statuses, in: observer.host.rules.context)
        facts.servers = servers.flatMap { $0.findings(about: statuses(of: $0), by: observer, isThorough: isThorough) }
        return facts
    }

    /// Why each unreadable server cannot be read, and what its clients get at the listeners of the last sync.
    package var unreadableFindings: [Finding] {
        unreadable.flatMap { server in
            let cause = Finding(server.kind, server.cause)
            guard server.hasSites || servers.isEmpty else { return [cause] }
            return [cause]
                + (server.stop.map { [$0] } ?? failedHandshakes(at: observer.record.targets(of: server.name)))
        }
    }

    private func failedHandshakes(at targets: [TLSProbe]) -> [Finding] {
        var found: [Finding] = []
        for target in targets {
            do {
                _ = try target.certificates(like: nil)
            } catch {
                found.append(
                    Finding(
                        .handshakeFails, of: target.serverName ?? target.text, "the handshake failed: \(error.reason)"))
                if error.isUnresponsive { break }
            }
        }
        return found
    }

    package var accessFindings: [Finding] { servers.flatMap(\.accessFindings) }

    /// The units that a reboot must start.
    package var units: [String] { servers.compactMap(\.unit).map { $0 + ".service" } }

    /// Whether each server would start again, unless a site's state already says why it would not.
    package func testStarts() -> [Finding] {
        servers.compactMap { server in
            let own = statuses(of: server)
            guard !own.contains(where: \.preventsStart) else { return nil }
            // On a large server, the last sync's result counts as long as it holds.
            let last = own.count > Self.maxSitesForQuickTest ? observer.record.startTests?[server.name.text] : nil
            do {
                guard try server.testStart(after: last, hasJustPassed: false, at: now) != nil else { return nil }
                return .ok(.restart, "\(server.name.text) passes its test")
            } catch {
                return Finding(.startFails, error)
            }
        }
    }

    /// Whether it has sites in the KMS that no renewer's alarm covers.
    package var needsOwnAlarm: Bool {
        guard machine.isDefault, statuses.contains(where: \.site.usesKMS) else { return false }
        // Fortanix DSM keeps no reports.
        return !observer.groupSlots.contains { slot in
            (try? !slot.renewers().isEmpty && (slot.kms() as? AdminClient)?.isKmsd() != false) == true
        }
    }

    /// What each slot's kmsd says about its backups, its next start, and a replaced API key.
    package func kmsFindings() -> [Finding] {
        slots.flatMap { slot, _ in
            do {
                return try slot.kms().backupFindings(slot.objects(), handshakesSince: start)
            } catch {
                return [.unknown(.backup, "the KMS could not be asked: \(CommandFailure(error).message)")]
            }
        }
    }

    // MARK: The sites' answers

    /// - Parameter renewed: the keys whose renewer is visible from here.
    package func siteFindings(besides renewed: Set<String>) -> [Finding] {
        var found: [Finding] = []
        var proofs: [OrderProof] = []
        for status in distinctSites where !status.isCatchAll {
            let site = status.site
            let own = status.findings
            let failed = own.filter { $0.level == .failure }.map(\.question)
            found += own
            if !failed.contains(.serving), !status.isUnused, !status.observation.isPending {
                found.append(serving(status))
            }
            if site.isFollower { continue }
            guard !failed.contains(.renewal), !renewed.contains(site.key ?? "") else { continue }
            if status.hasOwnFailure {
                found.append(.pending(.renewal, of: site.title, "another failure comes first"))
            } else if case .renewer(let renewer?) = site.renewedBy {
                found.append(
                    .unknown(.renewal, of: site.title, "not overdue, but only \(renewer.host) can test the renewal"))
            } else if !site.isSelfRenewed {
                found.append(.notRenewed(site.title))
            } else {
                let last = status.observation.lastRenewal
                proofs.append(OrderProof(site: site.title, isProven: last?.isProven == true, time: last?.provenAt))
            }
        }
        return found + OrderProof.findings(proofs)
    }

    /// The sites' answers that no handshake could make ok.
    var doubts: [Finding] {
        // Sites with the same issuers share a verification, which is slow.
        var trust: [[[UInt8]]: Bool] = [:]
        func isTrusted(_ chain: CertificateChain) -> Bool {
            let issuers = chain.issuers.isEmpty ? chain.der : chain.issuers.map(\.der)
            let result = trust[issuers] ?? observer.host.rules.trusts(chain)
            trust[issuers] = result
            return result
        }
        let sites = distinctSites.filter { $0.severity != .failure && !$0.isCatchAll }
        let warnings = sites.flatMap(\.findings).filter { $0.level == .warning && $0.question != .renewal }
        return warnings + sites.compactMap { doubt(about: $0, isTrusted: isTrusted) }
    }

    private func serving(_ status: SiteStatus) -> Finding {
        let isTrusted = { (chain: CertificateChain) in
            !status.observation.hasSigned || observer.host.rules.trusts(chain)
        }
        if status.site.isClient, status.observation.hasSigned {
            return .ok(
                .serving, of: status.site.title, "the client has its certificate, and the KMS signs with its key")
        }
        if let doubt = doubt(about: status, isTrusted: isTrusted) { return doubt }
        guard status.observation.hasSigned else {
            return .unknown(
                .serving, of: status.site.title, "no handshake was made",
                remedy: machine.server(of: status.site).map { "Run `\($0.checkCommand)`." })
        }
        let chain = status.hasOwnCA ? "a chain from your own CA" : "a trusted chain"
        return .ok(.serving, of: status.site.title, "the KMS signed a handshake with \(chain)")
    }

    private func doubt(about status: SiteStatus, isTrusted: (CertificateChain) -> Bool) -> Finding? {
        let site = status.site
        if let doubt = status.observation.server?.doubt(about: site) { return doubt }
        guard let chain = status.observation.installed, !site.isClient, !status.hasOwnCA, !isTrusted(chain) else {
            return nil
        }
        return .unknown(
            .serving, of: site.title, "the KMS signs, but this machine does not trust the chain",
            remedy: "Unless the CA is private, install its full chain, and not one from a staging CA.")
    }
}

extension SiteStatus {
    fileprivate var hasOwnCA: Bool {
        observation.installed.map { observation.record?.isFromOwnCA($0) == true } ?? false
    }

    /// A test of the site's renewal would then often show only the effect.
    package var hasOwnFailure: Bool { (isBroken && state.row.question != .failover) || isUnused }
}
