// SPDX-License-Identifier: Apache-2.0
import ArgumentParser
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

/// What renews a site on this machine: a group's renewer, or a web server for itself.
package protocol SiteRenewer: AnyObject {
    var rules: CertificateRules { get }
    /// Without reports, the seconds after which every web server has synced.
    var syncWait: Int64 { get }
    /// Whether its settings, instead of the site's record, keep the type of an imported key.
    var keepsKeyType: Bool { get }

    func state(ofKey key: String) throws -> RenewalState

    /// The job for a certificate of the site. This costs no request.
    ///
    /// - Parameter orders: false for a revocation, which needs no challenge.
    func job(forKey key: String, _ chain: CertificateChain, orders: Bool) throws -> RenewalJob
}

extension SiteRenewer {
    package var keepsKeyType: Bool { false }
}

/// This machine as the renewer of one group. It orders and revokes alike under the timer and in a shell.
package final class Renewer: SiteRenewer {
    package let folder: RenewerFolder
    package let settings: RenewerSettings
    /// The login of the renewer's app.
    package let session: SharedSession
    package let rules: CertificateRules
    package var acmeClient: (ACMESettings) -> any Issuer = { $0.lego }
    package var legoUser: () throws -> LegoUser? = LegoUser.ifRoot
    /// The variables of the process that runs its renewals.
    package var inherited: [String: String] = ProcessInfo.processInfo.environment
    /// How the renewer reaches the KMS; nil if its session was given to it.
    private var target: Target?
    package var slot: Configuration.Slot? { target?.slot }
    /// Nil if the KMS stores the chains.
    package let chainFolder: ChainFolder?
    private(set) var options: ConnectionOptions
    var authorities: [String: Authority] = [:]
    private let siteVariables: SiteVariables = SiteVariables(of: .renewer)
    private lazy var hasAccount: Bool = folder.hasAccount(settings.account)

    /// How long an order waits for reports, in seconds. A false one must not stop renewals.
    private static var maxServerWait: Int64 { 1_800 }

    package init(_ folder: RenewerFolder, session: SharedSession, rules: CertificateRules) throws {
        self.folder = folder
        settings = try folder.settings()
        self.session = session
        self.rules = rules
        chainFolder = try settings.chainFolder(in: folder)
        options = try ConnectionOptions.parse([])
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
                let kms = try target.connect(options)
                kms.chainFolder = try settings.chainFolder(in: folder)
                return kms
            } catch var failure as CommandFailure where failure.code == .unauthenticated && settings.slot == nil {
                failure.message = "the KMS rejects the renewer of \"\(settings.group)\": \(failure.message)"
                failure.remedy =
                    "Run `kmsctl renewer setup --group \(settings.group.shellWord) --replace`. If another machine is the renewer now, delete \(folder.path) instead."
                throw failure
            }
        }
        try self.init(folder, session: session, rules: CertificateRules())
        self.target = target
        self.options = options
    }

    package func state(ofKey key: String) throws -> RenewalState {
        var state = try RenewalState(directory: folder.path, key: key)
        state.hasOwnLock = true
        return state
    }

    package func server(of record: SiteRecord?) -> String {
        if let issuer = record?.issuer { return OwnIssuer.server(of: issuer.name) }
        return record?.acmeServer ?? settings.acmeServer
    }

    /// The web servers, as they last reported; none if the KMS keeps no reports.
    package func servers() throws -> GroupServers { try GroupServers(ofGroup: settings.groupID, session.get()) }

    package var syncWait: Int64 { settings.syncWait ?? Self.defaultSyncWait }

    /// It outlasts the web servers' timer.
    package static var defaultSyncWait: Int64 { 360 }

    /// Whether an order needs what the web servers may not have seen yet: a new name, or a new account.
    package func needsSync(for names: [String], after chain: CertificateChain?) -> Bool {
        let served: [String] = chain?.establishedNames ?? []
        let hasNewAccount: Bool = settings.accountTime ?? .min > rules.now - max(syncWait, 0)
        return syncWait > 0 && (hasNewAccount || !Set(served).isSuperset(of: names))
    }

    package func job(forKey key: String, _ chain: CertificateChain, orders: Bool = true) throws -> RenewalJob {
        let record = chain.notes.site
        let source: RenewalJob.Source
        var rules = rules
        if let issuer = record?.issuer, orders || record?.isFromOwnCA(chain) == true {
            let own = try self.issuer(ofKey: key, chain, issuer)
            source = .own(own)
            rules = rules.forClient(own.grant.isForClient)
        } else {
            source = .acme(try acme(forKey: key, chain, orders: orders))
        }
        let usesHTTP = record?.usesHTTPChallenge != false
        var job = RenewalJob(
            key: key, store: ChainStore(file: try chainFolder?.file(ofKey: key)), source: source,
            state: try state(ofKey: key), rules: rules,
            connect: session.get)
        job.client = acmeClient
        if let target { job.kmsTime = target.serverTime }
        job.siteNames = chain.siteNames
        job.selector = key.shellWord
        job.recordsChecks = true
        // In a cloud, only an administrator imports keys, and not every cloud tells which those are.
        if chainFolder == nil {
            job.keyRule = ImportedKeyRule(
                choice: settings.keyPolicy.choice(forKey: key), group: settings.group,
                hasFallback: slot?.fallback != nil)
        }
        job.stolenKeyRemedy = "Run `kmsctl site rotate \(key.shellWord) --compromised --again`."
        job.remedy = { [self] failure, renewal in
            let usual = failure.remedy ?? ""
            switch failure.cause {
            case .failedChallenge? where usesHTTP:
                return ((try? servers()) ?? GroupServers()).challengeRemedy(
                    for: renewal.names.map(\.text), after: renewal.current, thumbprint: settings.account)
            case .downgrade? where record?.issuer != nil: return nil
            case .downgrade?: return "\(usual) These are options of `kmsctl cert renew --site \(key.shellWord)`."
            case _ where failure.code == .issuance && record?.preferences.profile != nil:
                let name = chain.siteNames.first ?? key
                return "\(usual) To order without its profile, run `kmsctl site add \(name.shellWord) --profile ''`."
            default: return nil
            }
        }
        return job
    }

    private func acme(forKey key: String, _ chain: CertificateChain, orders: Bool) throws -> ACMESettings {
        guard orders || settings.email != nil else {
            throw CommandFailure(
                .issuance, "the renewer has no ACME account", cause: .refusedRevocation,
                remedy: RenewalJob.revocationRemedy(for: chain, ofSite: key.shellWord))
        }
        try checkAccount()
        let record = chain.notes.site
        let usesHTTP = record?.needsDNS != true
        if !usesHTTP, orders, try !settings.hasDNSProvider() { throw Self.lackOfProvider(group: settings.group) }
        if usesHTTP { try PrivateFile.makeFolder(of: folder.webroot + "/.") }
        var acme = try settings.acme(
            in: folder, variables: siteVariables.variables(ofSite: key, hosts: chain.siteNames), inherited: inherited,
            server: record?.acmeServer ?? settings.acmeServer,
            challenge: usesHTTP ? ["--http", "--http.webroot", folder.webroot] : [])
        if usesHTTP { acme.options = acme.options.withoutDNS }
        if let record { acme.request(record.preferences) }
        acme.user = try legoUser()
        return acme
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

    package static func lackOfACME(group: String?) -> CommandFailure {
        CommandFailure(
            .input, "the group's renewer has no ACME account",
            remedy:
                "On the renewer, run `kmsctl renewer setup --group \(group?.shellWord ?? "GROUP") --acme-email ADDRESS`. For a CA in the KMS, add --issuer to `site add`."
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
    var record: RenewerRecord {
        get throws {
            var record = RenewerRecord(
                host: ServerReport.bounded(ServerReport.hostName), thumbprint: account, acmeServer: acmeServer,
                usesDNS: try hasDNSProvider(), httpPort: httpPort, importedKeys: importedKeys)
            if email == nil { record.lacksACME = true }
            return record
        }
    }

    func chainFolder(in folder: RenewerFolder) throws -> ChainFolder? {
        guard keepsChains == true else { return nil }
        var chains = ChainFolder(folder.chains)
        chains.renewer = try record
        return chains
    }

    func hasDNSProvider() throws -> Bool { try LegoOptions(legoOptions, variables: [:]).has("dns", "dns-persist") }

    /// - Parameter own: the variables of the unit's files.
    package func acme(
        in folder: RenewerFolder, variables own: [String: String], inherited: [String: String], server: String,
        challenge: [String] = []
    ) throws -> ACMESettings {
        guard let email else { throw Renewer.lackOfACME(group: group) }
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
        guard email != nil else { return nil }
        let shared = try SiteVariables(of: .renewer).variables(ofSite: "", hosts: [])
        var acme = try acme(in: folder, variables: shared, inherited: inherited, server: acmeServer)
        acme.user = try LegoUser.ifRoot()
        return try acme.lego.outage(optionsFile: optionsFile)
    }
}
