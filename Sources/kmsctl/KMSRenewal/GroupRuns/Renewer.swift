// SPDX-License-Identifier: Apache-2.0
import CommandSupport
import FortanixAPI
import FoundationEssentials
import KMSAdmin
import KMSChains
import KMSClient
import KMSFleet
import KMSHealth
import KMSModel
import KMSSupport
import KMSTransport
import OpenSSLCrypto

/// This machine as the renewer of one group. It orders and revokes alike under the timer and in a shell.
package final class Renewer {
    package let folder: RenewerFolder
    package let settings: RenewerSettings
    /// The login of the renewer's app.
    package let session: SharedSession
    package let rules: CertificateRules
    package var acmeClient: (ACMESettings) -> any ACMEClient = { $0.lego }
    package var legoUser: () throws -> LegoUser? = LegoUser.ifRoot
    /// The variables of the process that runs its renewals.
    package var inherited: [String: String] = ProcessInfo.processInfo.environment
    /// How the renewer reaches the KMS; nil if its session was given to it.
    package private(set) var slot: Configuration.Slot?
    private let siteVariables: SiteVariables = SiteVariables(of: .renewer)
    private lazy var hasAccount: Bool = folder.hasAccount(settings.account)

    /// How long an order waits for reports, in seconds. A false one must not stop renewals.
    private static var maxServerWait: Int64 { 1_800 }

    package init(_ folder: RenewerFolder, session: SharedSession, rules: CertificateRules) throws {
        self.folder = folder
        settings = try folder.settings()
        self.session = session
        self.rules = rules
    }

    package convenience init(_ folder: RenewerFolder, _ options: ConnectionOptions) throws {
        let settings = try folder.settings()
        let shared = (try? SiteVariables(of: .renewer).variables(ofSite: "", hosts: [])) ?? [:]
        let variables = ACMESettings.environment(
            settings.variables.merging(shared) { _, own in own }, inherited: ProcessInfo.processInfo.environment)
        let target =
            try settings.slot.map { try options.asModule(slot: $0).target(for: .module).inGroup(settings.group) }
            ?? settings.connection.target(key: folder.apiKey(), proxy: .fromEnvironment { variables[$0] })
        let session = SharedSession {
            do {
                return try target.connect(options)
            } catch var failure as CommandFailure where failure.code == .unauthenticated && settings.slot == nil {
                failure.message = "the KMS rejects the renewer of \"\(settings.group)\": \(failure.message)"
                failure.remedy =
                    "Run `kmsctl renewer setup --group \(settings.group.shellWord) --replace`. If another machine is the renewer now, delete \(folder.path) instead."
                throw failure
            }
        }
        try self.init(folder, session: session, rules: CertificateRules())
        slot = target.slot
    }

    package func state(ofKey key: String) throws -> RenewalState {
        var state = try RenewalState(directory: folder.path, key: key)
        state.hasOwnLock = true
        return state
    }

    package func server(of record: SiteRecord?) -> String { record?.acmeServer ?? settings.acmeServer }

    /// The web servers, as they last reported; none if the KMS keeps no reports.
    package func servers() throws -> GroupServers { try GroupServers(ofGroup: settings.groupID, session.get()) }

    /// Without reports, the seconds after which every web server has synced. The default outlasts their timer.
    package var syncWait: Int64 { settings.syncWait ?? Self.defaultSyncWait }

    static var defaultSyncWait: Int64 { 360 }

    /// Whether an order needs what the web servers may not have seen yet: a new name, or a new account.
    package func needsSync(for names: [String], after chain: CertificateChain?) -> Bool {
        let served: [String] = chain?.establishedNames ?? []
        let hasNewAccount: Bool = settings.accountTime ?? .min > rules.now - max(syncWait, 0)
        return syncWait > 0 && (hasNewAccount || !Set(served).isSuperset(of: names))
    }

    /// The job of a site in its group. This costs no request.
    ///
    /// - Parameter orders: false for a revocation, which needs no challenge.
    package func job(forKey key: String, _ chain: CertificateChain, orders: Bool = true) throws -> RenewalJob {
        try checkAccount()
        let record = chain.notes.site
        let usesHTTP = record?.needsDNS != true
        if !usesHTTP, orders, try !settings.hasDNSProvider() { throw Self.lackOfProvider(group: settings.group) }
        if usesHTTP { try PrivateFile.makeFolder(of: folder.webroot + "/.") }
        var acme = try settings.acme(
            in: folder, variables: siteVariables.variables(ofSite: key, hosts: chain.siteNames), inherited: inherited,
            server: server(of: record), challenge: usesHTTP ? ["--http", "--http.webroot", folder.webroot] : [])
        if usesHTTP { acme.options = acme.options.withoutDNS }
        if let record { acme.request(record.preferences) }
        acme.user = try legoUser()
        var job = RenewalJob(
            key: key, store: ChainStore(file: nil), acme: acme, state: try state(ofKey: key), rules: rules,
            connect: session.get)
        job.client = acmeClient
        job.siteNames = chain.siteNames
        job.selector = key.shellWord
        job.recordsChecks = true
        job.keyRule = ImportedKeyRule(
            choice: settings.keyPolicy.choice(forKey: key), group: settings.group, hasFallback: slot?.fallback != nil)
        job.stolenKeyRemedy = "Run `kmsctl site rotate \(key.shellWord) --compromised --again`."
        job.remedy = { [self] failure, renewal in
            let usual = failure.remedy ?? ""
            switch failure.cause {
            case .failedChallenge? where usesHTTP:
                return ((try? servers()) ?? GroupServers()).challengeRemedy(
                    for: renewal.names.map(\.text), after: renewal.current, thumbprint: settings.account)
            case .downgrade?: return "\(usual) These are options of `kmsctl cert renew --site \(key.shellWord)`."
            case _ where failure.code == .issuance && record?.preferences.profile != nil:
                let name = chain.siteNames.first ?? key
                return "\(usual) To order without its profile, run `kmsctl site add \(name.shellWord) --profile ''`."
            default: return nil
            }
        }
        return job
    }

    /// A `RenewalJob.ServerWait` for a site with HTTP challenges.
    func serverWait(for names: [String], after current: CertificateChain?) throws -> (
        servers: [String], seconds: Int64
    )? {
        let servers = try servers()
        guard servers.hasReports else {
            return needsSync(for: names, after: current) ? (["the web servers' next sync"], syncWait) : nil
        }
        let unready = servers.unready(for: names, after: current, thumbprint: settings.account)
        return unready.isEmpty ? nil : (unready, Self.maxServerWait)
    }

    func checkAccount() throws {
        guard !hasAccount else { return }
        throw CommandFailure(
            .input, "the key of the renewer's ACME account is missing or damaged in \(folder.path)",
            remedy:
                "Restore it from a backup, or run `kmsctl renewer setup --group \(settings.group.shellWord) --new-account`."
        )
    }

    package static func lackOfProvider(group: String?) -> CommandFailure {
        CommandFailure(
            .input, "the site needs a DNS challenge, but the renewer has no DNS provider",
            remedy: "On the renewer, run: kmsctl renewer setup --group \(group?.shellWord ?? "GROUP") -- --dns PROVIDER"
        )
    }
}

extension RenewerSettings {
    func hasDNSProvider() throws -> Bool { try LegoOptions(legoOptions, variables: [:]).has("dns", "dns-persist") }

    /// - Parameter own: the variables of the unit's files.
    package func acme(
        in folder: RenewerFolder, variables own: [String: String], inherited: [String: String], server: String,
        challenge: [String] = []
    ) throws -> ACMESettings {
        var acme = try ACMESettings(
            server: server, email: email, words: challenge + legoOptions,
            variables: variables.merging(own) { _, own in own }, inherited: inherited, unit: .renewer,
            stateDirectory: folder.path)
        acme.options.importedAccount = account
        acme.options.requiresImportedAccount = true
        acme.formerAccounts = formerAccounts
        acme.challengePort = challenge.isEmpty ? nil : httpPort
        return acme
    }

    /// Tests without an order that lego runs, and that the CA responds.
    func checkCA(in folder: RenewerFolder, inherited: [String: String], optionsFile: String) throws -> CAOutage? {
        let shared = try SiteVariables(of: .renewer).variables(ofSite: "", hosts: [])
        var acme = try acme(in: folder, variables: shared, inherited: inherited, server: acmeServer)
        acme.user = try LegoUser.ifRoot()
        return try acme.lego.outage(optionsFile: optionsFile)
    }
}
