// SPDX-License-Identifier: Apache-2.0
import CommandSupport
import FortanixAPI
import FoundationEssentials
import KMSAdmin
import KMSChains
import KMSClient
import KMSFleet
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
    private let target: Target
    private let siteVariables: SiteVariables = SiteVariables(of: .renewer)
    private lazy var rules: Result<CertificateRules, any Error> = Result { try CertificateRules() }

    /// How long an order waits for reports, in seconds. A false one must not stop renewals.
    private static var maxServerWait: Int64 { 1_800 }

    package init(_ folder: RenewerFolder, _ options: ConnectionOptions) throws {
        let settings: RenewerSettings = try folder.settings()
        let shared: [String: String] = (try? siteVariables.variables(ofSite: "", hosts: [])) ?? [:]
        let variables: [String: String] = settings.environment(with: shared)
        let target: Target =
            try settings.slot.map { try options.asModule(slot: $0).target(for: .module).inGroup(settings.group) }
            ?? settings.connection.target(key: folder.apiKey(), proxy: .fromEnvironment { variables[$0] })
        self.folder = folder
        self.settings = settings
        self.target = target
        session = SharedSession {
            do {
                return try target.connect(options)
            } catch var failure as CommandFailure where failure.code == .unauthenticated && settings.slot == nil {
                failure.message = "the KMS rejects the renewer of \"\(settings.group)\": \(failure.message)"
                failure.remedy =
                    "Run `kmsctl renewer setup --group \(settings.group.shellWord)` again. If another machine is the renewer now, delete \(folder.path)."
                throw failure
            }
        }
    }

    /// The renewer on this machine that renews a key, if there is one.
    package static func renewing(key: String, state: String?, _ options: ConnectionOptions) throws -> Renewer? {
        let folders: [RenewerFolder] = try RenewerFolder.all(in: state)
        guard !folders.isEmpty else { return nil }
        let namesKMS: Bool = options.endpoint != nil || options.slot != nil
        let endpoints: [String]? = namesKMS ? try options.target(for: .keys).slot.endpoints : nil
        return folders.compactMap { try? Renewer($0, options) }.first { renewer in
            guard endpoints.map(renewer.settings.connection.sharesEndpoint) != false else { return false }
            return (try? renewer.session.get().chain(ofKey: key))?.notes.site?.renewal == .renewer
        }
    }

    func state(ofKey key: String) throws -> RenewalState { try RenewalState(directory: folder.path, key: key) }

    func server(of record: SiteRecord?) -> String { record?.acmeServer ?? settings.acmeServer }

    /// The web servers, as they last reported; none if the KMS keeps no reports.
    func servers() throws -> GroupServers { try GroupServers(ofGroup: settings.groupID, session.get()) }

    /// Without reports, the seconds after which every web server has synced. The default outlasts their timer.
    var syncWait: Int64 { settings.syncWait ?? Self.defaultSyncWait }

    static var defaultSyncWait: Int64 { 360 }

    /// Whether an order needs what the web servers may not have seen yet: a new name, or a new account.
    func needsSync(for names: [String], after chain: CertificateChain?) -> Bool {
        let served: [String] = chain?.issuedNames.map(\.text) ?? []
        let hasNewAccount: Bool = settings.accountTime ?? .min > Timestamp.now.seconds - max(syncWait, 0)
        return syncWait > 0 && (hasNewAccount || !Set(served).isSuperset(of: names))
    }

    /// - Parameter waitsForServers: whether `Renewal.run` may throw `ServersNotReady`.
    package func withRenewal<Value>(
        ofKey key: String, _ options: Renewal.Options = .init(), isTest: Bool = false, waitsForServers: Bool = false,
        _ body: (Renewal) throws -> Value
    ) throws -> Value {
        let store: ChainStore = ChainStore(file: nil)
        let chain: CertificateChain = try store.current(key, session.get())
        let usesHTTP: Bool = chain.notes.site?.needsDNS != true
        let lego: LegoOptions = try legoOptions(ofKey: key, chain, ordering: true)
        let renewal: Renewal = Renewal(
            key: key, options: options, store: store, acme: client(isTest ? lego.forDryRun : lego),
            state: try state(ofKey: key), rules: try rules.get(), connect: session.get)
        renewal.kmsTime = target.serverTime
        if usesHTTP, waitsForServers {
            renewal.serverWait = { [self] names, current in
                let servers: GroupServers = try servers()
                let names: [String] = names.map(\.text)
                guard servers.hasReports else {
                    return needsSync(for: names, after: current) ? (["the web servers' next sync"], syncWait) : nil
                }
                let unready: [String] = servers.unready(for: names, after: current, thumbprint: settings.account)
                return unready.isEmpty ? nil : (unready, Self.maxServerWait)
            }
        }
        do {
            return try body(renewal)
        } catch var failure as CommandFailure where usesHTTP && failure.cause == .failedChallenge {
            failure.remedy = ((try? servers()) ?? GroupServers()).challengeRemedy(
                for: renewal.names.map(\.text), after: renewal.current, thumbprint: settings.account)
            throw failure
        } catch var failure as CommandFailure where failure.cause == .downgrade {
            failure.remedy = "\(failure.remedy ?? "") These are options of `kmsctl cert renew --site \(key.shellWord)`."
            throw failure
        }
    }

    /// Tries the former accounts too, because some CAs let only the account that ordered a certificate revoke it.
    package func revoke(_ chain: CertificateChain, ofKey key: String, reason: Int) throws {
        let current: CertificateChain = try session.get().chain(ofKey: key) ?? chain
        var options: LegoOptions = try legoOptions(ofKey: key, current, ordering: false)
        var failures: [CommandFailure] = []
        for account in [settings.account] + settings.formerAccounts {
            options.importedAccount = account
            do {
                return try state(ofKey: key).revoke(chain, reason: reason, with: client(options))
            } catch let failure as CommandFailure {
                failures.append(failure)
            }
        }
        guard var failure = failures.first else { return }
        failure.remedy = Self.revocationRemedy(for: chain, ofKey: key)
        throw failure
    }

    static func revocationRemedy(for chain: CertificateChain, ofKey key: String) -> String {
        "Save it with `kmsctl cert export \(key.shellWord) --serial \(chain.serial) --output old.crt`. If certbot ordered it,"
            + " run `certbot revoke --cert-path old.crt --reason keycompromise --no-delete-after-revoke` on \(chain.notes.site?.adoptedBy ?? "that machine")."
            + " Otherwise ask its CA."
    }

    private func client(_ options: LegoOptions) -> Lego {
        ACMESettings(options: options, stateDirectory: folder.path).lego
    }

    private func legoOptions(ofKey key: String, _ chain: CertificateChain, ordering: Bool) throws -> LegoOptions {
        guard folder.hasAccount(settings.account) else {
            throw CommandFailure(
                .input, "the key of the renewer's ACME account is missing or damaged in \(folder.path)",
                remedy:
                    "Restore it from a backup, or run `kmsctl renewer setup --group \(settings.group.shellWord) --new-account`."
            )
        }
        let record: SiteRecord? = chain.notes.site
        let variables: [String: String] = try siteVariables.variables(ofSite: key, hosts: chain.siteNames)
        let needsDNS: Bool = record?.needsDNS == true
        if needsDNS, ordering, try !settings.hasDNSProvider() { throw Self.lackOfProvider(group: settings.group) }
        if !needsDNS { try PrivateFile.makeFolder(of: folder.webroot + "/.") }
        var options: LegoOptions = try settings.legoOptions(
            variables, server: server(of: record),
            challenge: needsDNS ? [] : ["--http", "--http.webroot", folder.webroot]
        )
        if !needsDNS { options = options.withoutDNS }
        options.setDefault("preferred-chain", record?.preferredChain)
        options.setDefault("profile", record?.profile)
        return options
    }

    static func lackOfProvider(group: String?) -> CommandFailure {
        CommandFailure(
            .input, "the site needs a DNS challenge, but the renewer has no DNS provider",
            remedy: "On the renewer, run: kmsctl renewer setup --group \(group?.shellWord ?? "GROUP") -- --dns PROVIDER"
        )
    }
}

extension RenewerSettings {
    func hasDNSProvider() throws -> Bool { try LegoOptions(legoOptions, variables: [:]).has("dns", "dns-persist") }

    /// A DNS provider's variable from a shell would be missing under the timer, so it is not inherited.
    func environment(with own: [String: String]) -> [String: String] {
        ProcessInfo.processInfo.environment
            .filter { ChildEnvironment.isBasic($0.key) || SiteRenewal.isSaved(variable: $0.key) }
            .merging(variables) { _, saved in saved }.merging(own) { _, own in own }
    }

    func legoOptions(_ own: [String: String], server: String? = nil, challenge: [String] = []) throws -> LegoOptions {
        let words: [String] = ["--server", server ?? acmeServer, "--email", email, "--accept-tos"]
        var options: LegoOptions = try LegoOptions(words + challenge + legoOptions, variables: environment(with: own))
        options.importedAccount = account
        options.requiresImportedAccount = true
        return options
    }
}

extension SiteRenewal {
    /// This process's trust settings and proxy, with absolute paths.
    static func savedVariables() -> [String: String] {
        var variables: [String: String] = ProcessInfo.processInfo.environment.filter { isSaved(variable: $0.key) }
        variables["LEGO_CA_CERTIFICATES"] = variables["LEGO_CA_CERTIFICATES"]?.split(separator: ":").map {
            Target.absolute(String($0))
        }.joined(separator: ":")
        return variables
    }
}
