// SPDX-License-Identifier: Apache-2.0
import CommandSupport
import Glibc
import KMSAdmin
import KMSChains
import KMSFleet
import KMSNginx

/// What this machine is, and the findings that it can see in those roles. It changes nothing.
package struct MachineHealth {
    package enum Role: String, Encodable {
        case webServer = "web server"
        case renewer
        case administrator = "administrator's machine"
    }

    package private(set) var roles: [Role] = []
    package private(set) var findings: [Finding] = []
    private let web: WebServerHealth?
    /// The keys that a renewer's or an administrator's view has covered.
    private var seenKeys: Set<String> = []
    private var renewedKeys: Set<String> = []
    private var seenServers: Set<[String?]> = []

    package init(nginxConfiguration path: String?, state: String?, _ options: ConnectionOptions) throws {
        let nginx = try path.map { try LocalNginx(path: $0) } ?? LocalNginx.ifReadable()
        // Other users can read neither the credential nor NGINX's files.
        let isReadable = path != nil || geteuid() == 0
        web = try isReadable ? nginx.flatMap { try WebServerHealth($0, options) } : nil
        if web != nil { roles.append(.webServer) }
        let folders = try RenewerFolder.all(in: state)
        if !folders.isEmpty { roles.append(.renewer) }
        for folder in folders { addRenewer(in: folder, options) }
        try addAdministrator(options)
        findings += Finding.autostart(of: "kmsd", .failure)
        let own = web?.findings(besides: renewedKeys) ?? []
        // An administrator's view has all keys.
        let hasBackup = roles.contains(.administrator)
        findings = Finding.merged(
            own.filter { !hasBackup || $0.question != .backup || $0.level == .failure } + findings)
    }

    private mutating func addRenewer(in folder: RenewerFolder, _ options: ConnectionOptions) {
        do {
            let renewer = try Renewer(folder, options)
            let check = try RenewerCheck(renewer, Timers())
            findings += check.failures.map { Finding(.renewal, .failure, $0) }
            findings += check.warnings.map { Finding(.renewal, .warning, $0) }
            let kms = try renewer.session.get()
            var table = try Self.table(ofGroup: renewer.settings.groupID, kms)
            // Its own records are newer than its report, and not every KMS keeps reports.
            for index in table.sites.indices {
                table.sites[index].is_unproven = !check.provenKeys.contains(table.sites[index].key)
            }
            let covered = Set([FleetTable.Site.ProblemKind.renewalFailed, .renewerSilent].map(\.rawValue))
            for index in table.sites.indices {
                guard let kinds = table.sites[index].problem_kinds, !covered.isDisjoint(with: kinds) else { continue }
                table.sites[index].problem_kinds = kinds.filter { !covered.contains($0) }
                table.sites[index].is_unproven = true
            }
            add(table, isRenewer: true)
            findings += try kms.backupFindings()
        } catch {
            findings.append(Finding(.renewal, .failure, error))
        }
    }

    private mutating func addAdministrator(_ options: ConnectionOptions) throws {
        do {
            let target = try options.target(for: .fleet(group: nil))
            var isAdministrator = target.isAdministrator
            if case .user = target.credential { isAdministrator = true }
            guard isAdministrator || roles.isEmpty else { return }
            let (table, backup) = try target.connect(options).closing {
                (try Self.table(ofGroup: nil, $0), try $0.backupFindings())
            }
            add(table)
            findings = findings.filter { $0.question != .backup || $0.level == .failure } + backup
            roles.append(.administrator)
        } catch var failure as CommandFailure {
            // An expired login must not fail a web server's cron job. The roles show that it was not used.
            guard roles.isEmpty else { return }
            if failure.code != .unreachable {
                failure.remedy = "Run `kmsctl login`, or run this command as root on a web server or a renewer."
            }
            throw failure
        }
    }

    private func silence(ofThisRenewer row: FleetTable.Server) -> [Finding] {
        guard row.is_silent else { return [] }
        let remedy = "Run `kmsctl renewer run`, and check the timer or cron job that should start it."
        return row.problems.map { Finding($0.question, $0.level, of: row.title, $0.detail, remedy: remedy) }
    }

    private static func table(ofGroup id: String?, _ kms: any KeyManager) throws -> FleetTable {
        try kms.fleet(ofGroup: id) ?? FleetSurvey(kms, groupID: id, names: [], servers: []).table
    }

    /// Leaves out what this machine sees directly.
    private mutating func add(_ table: FleetTable, isRenewer: Bool = false) {
        let ownKeys = Set(web?.statuses.compactMap(\.site.key) ?? [])
        let ownHost = ServerReport(.server).host
        for site in table.sites {
            let hasRenewer = site.renewal == SiteRecord.Renewal.renewer.rawValue
            if hasRenewer { renewedKeys.insert(site.key) }
            let isUnshared = site.problem_kinds?.contains(FleetTable.Site.ProblemKind.unsharedRenewal.rawValue) == true
            guard seenKeys.insert(site.key).inserted, hasRenewer || isUnshared || !ownKeys.contains(site.key) else {
                continue
            }
            findings.append(site.finding)
        }
        for server in table.servers
        where seenServers.insert([server.app_id, server.host, server.role.rawValue]).inserted {
            let isThisServer = !ownKeys.isEmpty && server.role == .server && server.host == ownHost
            if isRenewer, server.role == .renewer {
                findings += silence(ofThisRenewer: server)
            } else if !isThisServer || server.is_silent {
                findings += server.findings
            }
        }
    }
}
