// SPDX-License-Identifier: Apache-2.0
import CommandSupport
import Glibc
import KMSAdmin
import KMSChains
import KMSClient
import KMSFleet
import KMSHealth
import KMSModel
import KMSRenewal
import KMSServing
import KMSSupport
import KMSTransport

/// What this machine is, and the findings that it can see in those roles. It changes nothing.
package struct MachineHealth {
    package enum Role: String, Encodable {
        case webServer = "web server"
        case renewer
        case administrator = "administrator's machine"
    }

    package private(set) var roles: [Role] = []
    package private(set) var findings: [Finding] = []
    package private(set) var weakerKeys: [WeakerKey] = []
    private var views: MachineViews = MachineViews()
    private var web: Survey?
    private lazy var timers: Timers = web?.observer.timers ?? Timers()
    private let now: Int64 = Timestamp.now.seconds
    /// When each timer's job last recorded its result.
    private var lastRuns: [String: Int64] = [:]
    /// The keys that a renewer's or an administrator's view has covered.
    private var seenKeys: Set<String> = []
    private var renewedKeys: Set<String> = []
    /// The keys whose replacement has been judged.
    private var rotatedKeys: Set<String> = []
    private var seenServers: Set<[String?]> = []

    package init(nginxConfiguration path: String?, state: String?, _ options: ConnectionOptions) throws {
        // --slot selects the administrator's KMS. A web server and a renewer always have all of theirs checked.
        if options.slot != nil { _ = try options.target(for: .fleet(group: nil)) }
        var local = options
        local.slot = nil
        // Other users can read neither the credential nor the servers' files.
        if path != nil || geteuid() == 0, case let survey = try Survey(.local(path, local), .alarm), !survey.isEmpty {
            web = survey
            roles.append(.webServer)
        }
        let folders = try RenewerFolder.all(in: state)
        if !folders.isEmpty { roles.append(.renewer) }
        if let state, folders.isEmpty {
            views.direct.append(.unknown(.renewal, "\(state) has no renewer", remedy: "Check --state."))
        }
        for folder in folders { addRenewer(in: folder, local) }
        try addAdministrator(options)
        if let web { addWebServer(web) }
        // This machine knows its own sites best.
        var named: Set<String> = []
        weakerKeys = ((web?.statuses.compactMap(WeakerKey.init) ?? []) + weakerKeys).filter {
            named.insert($0.key).inserted
        }
        var system = MachineFacts()
        system.probeUnits(
            timers, servers: web?.units ?? [], lastRuns: lastRuns,
            at: Timestamp.now.seconds)
        if geteuid() == 0, (state == nil && !folders.isEmpty) || web?.needsOwnAlarm == true {
            system.probeAlarm(timers, isNeeded: true)
        }
        views.units = MachineRules.findings(system, at: now)
        findings = views.findings
    }

    private mutating func addWebServer(_ web: Survey) {
        let machine = web.observer.machine
        var facts = web.probe(isThorough: true)
        facts.servers.insert(contentsOf: web.testStarts(), at: 0)
        if let run = machine.state.run { facts.add(run) }
        lastRuns[SyncTimer.name] = machine.isDefault ? machine.state.run?.time : .max
        views.partialKMS += web.kmsFindings()
        views.direct += web.accessFindings
        let unchecked = web.unreadable.map {
            Finding.pending(.serving, "the sites of \($0.name.text) could not be checked")
        }
        views.direct.insert(
            contentsOf: web.unreadableFindings + unchecked + web.siteFindings(besides: renewedKeys)
                + MachineRules.findings(facts, at: now), at: 0)
    }

    private mutating func addRenewer(in folder: RenewerFolder, _ options: ConnectionOptions) {
        lastRuns[RenewerTimer.name] = RunRecord(path: RunRecord.path(of: folder)).time
        var endpoint: String?
        do {
            let renewer = try Renewer(folder, options)
            endpoint = renewer.slot?.endpoints.first
            let check = try RenewerCheck(renewer, timers)
            views.direct += MachineRules.findings(check.facts, at: now)
            let kms = try renewer.session.get()
            var table = try table(ofGroup: renewer.settings.groupID, kms)
            // Not every KMS keeps reports.
            for (index, site) in table.sites.enumerated() {
                table.sites[index].is_unproven = check.results[site.key]?.isProven != true
                table.sites[index].proven_at = check.results[site.key]?.provenAt
            }
            add(table, runCommand: RenewerTimer.command(state: Path.parent(of: folder.path)))
            rotatedKeys.formUnion(check.keys)
            views.direct += try thefts(in: table, kms)
            views.partialKMS += try kms.backupFindings()
        } catch {
            var facts = MachineFacts()
            facts.failedRenewers = [(endpoint, CommandFailure(error))]
            views.direct += MachineRules.findings(facts, at: now)
        }
    }

    private mutating func addAdministrator(_ options: ConnectionOptions) throws {
        var isAdministrator = false
        do {
            let target = try options.target(for: .fleet(group: nil))
            isAdministrator = target.isAdministrator
            if case .user = target.credential { isAdministrator = true }
            guard isAdministrator || roles.isEmpty else { return }
            let (table, backup) = try target.connect(options).closing { kms in
                let table = try self.table(ofGroup: nil, kms)
                views.direct += try thefts(in: table, kms)
                if isAdministrator, let client = kms as? AdminClient {
                    views.direct +=
                        client.accessFindings(of: table.sites) + client.accessFindings(of: table.authorities ?? [])
                }
                return (table, try kms.backupFindings())
            }
            add(table, runCommand: nil)
            views.wholeKMS = backup
            var facts = MachineFacts()
            facts.probeTLS(at: target.endpoint.text, of: target.slot)
            views.direct += MachineRules.findings(facts, at: now)
            roles.append(.administrator)
        } catch var failure as CommandFailure {
            guard roles.isEmpty else {
                // An expired login must not fail a web server's timer. The roles show that it was not used.
                guard isAdministrator, failure.code != .unauthenticated else { return }
                return views.direct.append(
                    .pending(.serving, "the administrator's view is missing: \(failure.message)"))
            }
            if failure.code != .unreachable {
                failure.remedy = "Run `kmsctl login`, or run this command as root on a web server or a renewer."
            }
            throw failure
        }
    }

    private mutating func table(ofGroup id: String?, _ kms: any KeyManager) throws -> FleetTable {
        if let table = try kms.fleet(ofGroup: id) { return table }
        views.direct.append(
            .unknown(
                .serving, try kms.causeOfMissingReports() ?? "this KMS has no reports of web servers",
                remedy: "Run `kmsctl status` on each web server, and set up its alarm there."))
        return try FleetSurvey(kms, groupID: id, names: [], servers: []).result.table
    }

    /// What is left of the thefts that are recorded for sites which this machine does not renew.
    private mutating func thefts(in table: FleetTable, _ kms: any KeyManager) throws -> [Finding] {
        let keys = Set(table.sites.filter { $0.compromised_at != nil }.map(\.key)).subtracting(rotatedKeys)
        rotatedKeys.formUnion(keys)
        return try RotationFacts.all(ofKeys: keys, kms, now: now).flatMap(RotationRules.findings)
    }

    /// Leaves out what this machine sees directly.
    ///
    /// - Parameter runCommand: the job of the table's renewer, if that is this machine.
    private mutating func add(_ table: FleetTable, runCommand: String?) {
        views.direct += FleetRules.findings(of: table.authorities ?? [], at: now)
        weakerKeys += table.sites.compactMap(WeakerKey.init)
        let ownKeys = Set(web?.statuses.compactMap(\.site.key) ?? [])
        renewedKeys.formUnion(table.sites.filter { $0.renewal == SiteRecord.Renewal.renewer.rawValue }.map(\.key))
        let sites = table.sites.filter { site in
            guard seenKeys.insert(site.key).inserted else { return false }
            if site.problem_kinds?.contains(FindingKind.unsharedRenewal.name) == true { return true }
            return renewedKeys.contains(site.key) || !ownKeys.contains(site.key)
        }
        for finding in FleetRules.findings(of: sites, at: now) {
            if let runCommand, finding.kind == .renewalFailed || finding.kind == .renewerSilent {
                views.reportedSites += Self.ownFailures([finding], runCommand: runCommand)
            } else {
                views.direct.append(finding)
            }
        }
        // Another NGINX on this machine can be the one that reports.
        let seesOwnServer = web?.unreadable.isEmpty == false || !ownKeys.isEmpty
        let ownHost = ServerReport(.server).host
        for machine in table.servers
        where seenServers.insert([machine.app_id, machine.host, machine.role.rawValue]).inserted {
            let isThisServer = seesOwnServer && machine.role == .server && machine.host == ownHost
            guard !isThisServer || machine.is_silent || machine.alert == .stale else { continue }
            let found = FleetRules.findings(of: machine, at: now)
            if let runCommand, machine.role == .renewer {
                views.reportedRenewers += Self.ownFailures(found, runCommand: runCommand)
            } else {
                views.direct += found
            }
        }
    }

    /// A report's usual remedy would send the operator to this very command.
    private static func ownFailures(_ findings: [Finding], runCommand: String) -> [Finding] {
        findings.filter { $0.level == .failure }.map { finding in
            var own = finding
            own.remedy = "Run `\(runCommand)`, and check the timer or cron job that should start it."
            return own
        }
    }
}
