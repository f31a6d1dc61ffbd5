// SPDX-License-Identifier: Apache-2.0
import ArgumentParser
import CommandSupport
import KMSAdmin
import KMSChains
import KMSFleet
import KMSNginx
import KMSSites
import KMSSupport

/// Selects a site in place of a key.
struct CertificateSiteOption: ParsableArguments {
    @Option(
        help: ArgumentHelp(
            "Server name of a site on this machine or in the KMS, instead of the key. kmsctl finds its key, chain, credential and CA.",
            valueName: "name"))
    var site: String?
    @OptionGroup var nginx: NginxOption

    func validate(key: String?) throws {
        guard (key == nil) != (site == nil) else {
            throw ValidationError("Specify either a name in the KMS or --site.")
        }
        if site == nil, nginx.nginxConf != nil { throw ValidationError("--nginx-conf needs --site.") }
    }
}

/// What a `cert` command works on. Its options take precedence over what the site records.
struct CertificateSubject {
    enum Access { case read, write }

    let key: String
    let store: ChainStore
    let stateDirectory: String
    let site: Site?
    /// The renewer of the site's group, if that is this machine.
    let groupRenewer: Renewer?
    /// The site in the KMS, if this machine's NGINX does not have it.
    private let stored: (site: StoredSite, fleet: FleetAccess)?
    private let nginx: LocalNginx?
    private let options: ConnectionOptions
    private let siteName: String?
    private let givenChainFile: String?
    private let givenState: String?

    /// - Parameter needsCA: without lego's options, the key of an adopted site also selects that site.
    init(
        key: String?, _ choice: CertificateSiteOption, chainFile: String?, state: String?, _ options: ConnectionOptions,
        needsCA: Bool = false
    ) throws {
        self.options = options
        siteName = choice.site
        givenChainFile = chainFile
        givenState = state
        var stored: (site: StoredSite, fleet: FleetAccess)?
        if let name = choice.site {
            // A renewal machine needs no NGINX.
            let local =
                choice.nginx.nginxConf == nil && NginxProgram() == nil
                ? .absent : try LocalNginx(path: choice.nginx.nginxConf)
            nginx = local
            do {
                site = try Inventory(local).site(named: name)
            } catch let failure as CommandFailure where failure.code == .notFound && chainFile == nil {
                site = nil
                stored = try Self.storedSite(named: name, state: state, options, localFailure: failure)
            }
        } else {
            let isAdoptedFile = chainFile.map { PrivateFile.exists(Path.parent(of: $0) + "/sites.json") }
            nginx = isAdoptedFile ?? needsCA ? try LocalNginx.ifReadable() : nil
            site = nginx.flatMap { Self.adoptedSite(key: key, chainFile: chainFile, in: $0) }
        }
        self.stored = stored
        self.key = key ?? site?.key ?? stored?.site.key ?? ""
        let isOwnFile = chainFile == nil || chainFile?.realPath == site?.certificateFile
        store = (isOwnFile ? site?.store : nil) ?? ChainStore(file: chainFile)
        if let stored {
            groupRenewer = stored.fleet.localRenewer(of: stored.site)
        } else if store.chainFile == nil, site != nil || needsCA {
            groupRenewer = try Renewer.renewing(key: self.key, state: state, options)
        } else {
            groupRenewer = nil
        }
        stateDirectory = groupRenewer?.folder.path ?? state ?? site?.stateDirectory ?? RenewalState.defaultDirectory
    }

    private static func storedSite(
        named name: String, state: String?, _ options: ConnectionOptions, localFailure: CommandFailure
    ) throws -> (site: StoredSite, fleet: FleetAccess) {
        let fleet: FleetAccess
        do {
            fleet = try FleetAccess(options, state: state, site: name)
        } catch let failure as CommandFailure where failure.code != .unreachable {
            var result: CommandFailure = localFailure
            result.remedy = "\(localFailure.remedy ?? "") The KMS was not searched. \(failure.sentence)"
            throw result
        }
        guard let site = try fleet.findSite(named: name) else {
            var result: CommandFailure = localFailure
            result.remedy = "\(localFailure.remedy ?? "") For those in the KMS, see `kmsctl site list`."
            throw result
        }
        return (site, fleet)
    }

    /// Why this machine cannot ask the CA about a site that it knows only from the KMS.
    var lackOfAccount: CommandFailure? {
        guard let (site, fleet) = stored, groupRenewer == nil else { return nil }
        let host: String? = site.record?.renewal == .renewer ? fleet.renewer(of: site)?.host : nil
        return CommandFailure(
            .input, "this machine has no ACME account for \(site.title)",
            remedy: host.map { "Run this command as root on the renewer, \($0)." }
                ?? "Run this command on the machine that renews it, or ask its CA.")
    }

    private static func adoptedSite(key: String?, chainFile: String?, in nginx: LocalNginx) -> Site? {
        let sites = ((try? Inventory(nginx).sites) ?? []).filter { site in
            let hasFile = chainFile.map { [site.certificateFile, site.store?.chainFile].contains($0.realPath) } ?? true
            return site.isRenewedBySync && site.key == key && hasFile
        }
        return sites.count == 1 ? sites.first : nil
    }

    /// The arguments that select it, for advice.
    var selector: String {
        let name: String = siteName.map { "--site " + $0.shellWord } ?? key.shellWord
        return name + (givenChainFile.map { " --chain-file " + $0.shellWord } ?? "")
    }

    /// Whether sync takes part, because --site has named a site that this NGINX serves.
    var isServedHere: Bool { siteName != nil && site?.isManaged == true }

    var revocations: RenewalState { get throws { try RenewalState(directory: stateDirectory, key: key) } }

    /// Whether this machine has revoked the chain: with this command's state, a default one, or that of a renewer.
    func isRevoked(_ chain: CertificateChain) throws -> Bool {
        let renewers: [RenewerFolder] = try [nil, givenState].unique.flatMap(RenewerFolder.all)
        let directories: [String] = [stateDirectory, RenewalState.defaultDirectory] + renewers.map(\.path)
        return try directories.contains { try RenewalState(directory: $0, key: key).isRevoked(chain) }
    }

    func renewer() throws -> SiteRenewer { try SiteRenewer(SiteHost(nginx ?? .absent, nil)) }

    /// Where the certificates can be read. A site that follows no stored chain yet has only its certificate file.
    var source: ChainStore {
        guard let site, store.chainFile == nil, site.servesOriginal else { return store }
        return ChainStore(file: site.certificateFile)
    }

    /// Connects with the credential of the command line, of the renewal unit, or of the module.
    func connect(_ access: Access) throws -> any KeyManager {
        if let stored { return try stored.fleet.kms() }
        if let groupRenewer, options.apiKeyFile == nil { return try groupRenewer.session.get() }
        guard let site else { return try options.connect(for: .keys) }
        var options = options
        if let unit = try site.unitOptions {
            unit.exportVariables()
            options.slot = options.slot ?? unit.values(of: "--slot").last
            options.endpoint = options.endpoint ?? unit.values(of: "--endpoint").last
            options.caFile = options.caFile ?? unit.values(of: "--ca-file").last
            options.apiKeyFile = options.apiKeyFile ?? unit.values(of: "--api-key-file").last
            return try options.connect(for: .keys)
        }
        if options.slot == nil { options = options.asModule(slot: site.slot) }
        // Without --site, a login takes precedence, as for any other key.
        let prefersLogin = siteName == nil || (access == .write && store.chainFile == nil)
        if prefersLogin, let target = try? options.target(for: .keys), case .user = target.credential {
            return try target.connect(options)
        }
        return try options.connect(for: .module)
    }

    func withKMS<Value>(_ access: Access, _ body: (any KeyManager) throws -> Value) throws -> Value {
        if access == .write, let site, site.store == nil, store.chainFile == nil {
            throw CommandFailure(
                .input, "\(site.title) follows no stored chain",
                remedy: "Replace \(site.certificateFile), and reload NGINX. See also `kmsctl nginx status`.")
        }
        do {
            return try connect(access).closing(body)
        } catch var failure as CommandFailure where failure.cause == .denied && access == .write && site != nil {
            failure.remedy =
                "A web server can only sign. Run this command on the administrator's machine, without --site, for the key \(key.shellWord). Then run `kmsctl nginx sync` here."
            throw failure
        }
    }

    /// Deploys the stored chain, and fails unless NGINX then serves it.
    func deploy(allowsDowngrade: Bool) throws {
        guard isServedHere, let site, let nginx else { return }
        var module = options
        module.apiKeyFile = nil
        var settings = SiteSync.Options.deployment
        settings.renewal.allowsDowngrade = allowsDowngrade
        let outcomes = try nginx.whileLocked { nginx in
            let observer = try Observer(SiteHost(nginx, module))
            return try SiteSync(observer, options: settings).run(
                observer.inventory.sites.filter { $0.name == site.name })
        }
        // The command has printed its one JSON value.
        try options.json ? SyncReport.fail(outcomes, asJSON: true) : SyncReport.show(outcomes, asJSON: false)
        guard outcomes.contains(where: { $0.status.observation.ignoresStoredChain }) else { return }
        throw CommandFailure(
            .data, "the stored certificate is not served, because \(site.certificateFile) is newer or has other names",
            remedy: "If the change is intended, replace that file, and reload NGINX.")
    }
}
