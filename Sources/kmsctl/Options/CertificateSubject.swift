// SPDX-License-Identifier: Apache-2.0
import ArgumentParser
import CommandSupport
import FortanixAPI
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

    private enum Place {
        /// A site of this machine.
        case local(Site, LocalNginx)
        /// A site in the KMS that this machine's NGINX does not have.
        case stored(StoredSite, FleetAccess)
        /// Only a key is named.
        case key
    }

    let key: String
    let store: ChainStore
    private let place: Place
    private let options: ConnectionOptions
    private let siteName: String?
    private let givenChainFile: String?
    private let givenState: String?
    /// This machine's renewer, if it renews the site.
    private(set) var renewer: Renewer?

    var site: Site? {
        if case .local(let site, _) = place { site } else { nil }
    }

    var stateDirectory: String {
        renewer?.folder.path ?? givenState ?? site?.stateDirectory ?? RenewalState.defaultDirectory
    }

    /// - Parameters:
    ///   - needsCA: without lego's options, the key of an adopted site also selects that site.
    ///   - acceptsDomain: whether `key` selects a site, if no key has that name.
    init(
        key: String?, _ choice: CertificateSiteOption, chainFile: String?, state: String?, _ options: ConnectionOptions,
        needsCA: Bool = false, acceptsDomain: Bool = true
    ) throws {
        let found = try Self.sites(
            domain: acceptsDomain ? key : nil, choice, chainFile: chainFile, state: state, options)
        if let subject = try Self.only(found, named: choice.site ?? key ?? "") {
            self = subject
            return
        }
        var place = Place.key
        let isAdoptedFile = chainFile.map { PrivateFile.exists(Path.parent(of: $0) + "/sites.json") }
        if isAdoptedFile ?? needsCA, let nginx = try LocalNginx.ifReadable(),
            let site = Self.adoptedSite(key: key, chainFile: chainFile, in: nginx)
        {
            place = .local(site, nginx)
        }
        self.init(place, key: key ?? "", siteName: nil, chainFile: chainFile, state: state, options)
        if needsCA { try findRenewer() }
    }

    private init(
        _ place: Place, key: String, siteName: String?, chainFile: String?, state: String?, _ options: ConnectionOptions
    ) {
        self.place = place
        self.key = key
        self.options = options
        self.siteName = siteName
        givenChainFile = chainFile
        givenState = state
        if case .local(let site, _) = place, let own = site.store,
            chainFile == nil || chainFile?.realPath == site.certificateFile
        {
            store = own
        } else {
            store = ChainStore(file: chainFile)
        }
    }

    /// The certificates that --site or a domain selects; none if the command names a key.
    static func sites(
        domain: String?, _ choice: CertificateSiteOption, chainFile: String?, state: String?,
        _ options: ConnectionOptions
    ) throws -> [CertificateSubject] {
        var found: [CertificateSubject] = []
        if let name = choice.site {
            found = try all(named: name, choice.nginx, chainFile: chainFile, state: state, options)
        } else if let domain, chainFile == nil, try isDomain(domain, options) {
            found = search(domain: domain, choice.nginx, state: state, options)
        }
        for subject in found { try subject.checkServed() }
        return found
    }

    /// The certificates of the site with this domain; none if there is no such site.
    ///
    /// A failed search only warns, because the command can still take the domain as the name of a key or a chain.
    static func search(
        domain: String, _ option: NginxOption, state: String?, _ options: ConnectionOptions
    ) -> [CertificateSubject] {
        do {
            return try all(named: domain, option, state: state, options)
        } catch {
            let cause = CommandFailure(error)
            if cause.code != .notFound {
                Output.noteOnce("warning: the sites were not searched for \(domain). \(cause.sentence)")
            }
            return []
        }
    }

    /// The certificates of the site with this name, on this machine or else in the KMS. There is at least one.
    static func all(
        named name: String, _ option: NginxOption, chainFile: String? = nil, state: String?,
        _ options: ConnectionOptions
    ) throws -> [CertificateSubject] {
        // A renewal machine needs no NGINX.
        let nginx = option.nginxConf == nil && NginxProgram() == nil ? .absent : try LocalNginx(path: option.nginxConf)
        let places: [(key: String, place: Place)]
        do {
            places = try Inventory(nginx).sites(named: name).map { ($0.key ?? "", .local($0, nginx)) }
        } catch let failure as CommandFailure where failure.code == .notFound && chainFile == nil {
            let (sites, fleet) = try storedSites(named: name, state: state, options, localFailure: failure)
            places = sites.map { ($0.key, .stored($0, fleet)) }
        }
        return try places.map { key, place in
            var subject = CertificateSubject(
                place, key: key, siteName: name, chainFile: chainFile, state: state, options)
            try subject.findRenewer()
            return subject
        }
    }

    /// Fails if the name is ambiguous.
    static func only(_ found: [CertificateSubject], named name: String) throws -> CertificateSubject? {
        guard found.count > 1 else { return found.first }
        throw CommandFailure(
            .input, "\(name) has several certificates",
            remedy: "Specify one of these instead: \(Output.firstFew(found.map { $0.site?.name ?? $0.key })).")
    }

    /// A key's name can have dots too, and then takes precedence.
    private static func isDomain(_ name: String, _ options: ConnectionOptions) throws -> Bool {
        guard name.contains(".") else { return false }
        do {
            return try options.withKeyManager { try $0.existing(name) == nil }
        } catch let failure as CommandFailure where failure.code != .unreachable {
            return true
        }
    }

    private static func storedSites(
        named name: String, state: String?, _ options: ConnectionOptions, localFailure: CommandFailure
    ) throws -> ([StoredSite], FleetAccess) {
        var failure = localFailure
        do {
            let fleet = try FleetAccess(options, state: state, site: name)
            let sites = try fleet.sites(named: name)
            if !sites.isEmpty { return (sites, fleet) }
            failure.remedy = "\(localFailure.remedy ?? "") For those in the KMS, see `kmsctl site list`."
        } catch let cause as CommandFailure where cause.code != .unreachable {
            failure.remedy = "\(localFailure.remedy ?? "") The KMS was not searched. \(cause.sentence)"
        }
        throw failure
    }

    // MARK: Renewal

    private mutating func findRenewer() throws {
        if case .stored(let site, let fleet) = place {
            renewer = fleet.localRenewer(of: site)
        } else if store.chainFile == nil {
            renewer = try Renewer.all(state: givenState, options).first { [key] in
                (try? $0.session.get().chain(ofKey: key))?.notes.site?.renewal == .renewer
            }
        }
    }

    var isRenewedByLocalRenewer: Bool { renewer != nil }

    /// This can ask the KMS, so it is for messages.
    var renewedBy: RenewedBy {
        if case .stored(let site, let fleet) = place { return fleet.renewedBy(site) }
        let local = site?.renewedBy ?? .unknown
        guard store.chainFile == nil else { return local }
        let found = try? connect(.read).closing { kms -> RenewedBy? in
            let contents = try GroupContents(kms)
            guard let stored = contents.sites(named: key).first.map(kms.corrected) else { return nil }
            return RenewedBy(local: local, record: stored.record, renewer: contents.renewer(ofGroup: stored.groupID))
        }
        return found ?? local
    }

    /// The job with which a timer of this machine renews it; nil if there is none.
    ///
    /// - Parameter orders: false for a revocation.
    func job(orders: Bool = true) throws -> RenewalJob? {
        if let renewer {
            return try renewer.job(forKey: key, store.current(key, renewer.session.get()), orders: orders)
        }
        guard case .local(let site, let nginx) = place, site.timer != nil else { return nil }
        return try LocalJobs(SiteHost(nginx, nil)).job(for: site) { try connect(.write) }
    }

    /// The job with lego's options from the command line.
    func job(with legoOptions: [String]) throws -> RenewalJob {
        var acme = ACMESettings(options: try LegoOptions(legoOptions), stateDirectory: stateDirectory)
        acme.isQuiet = false
        let scope = [options.slot, store.chainFile.map(Target.absolute)]
        var job = RenewalJob(
            key: key, store: store, acme: acme,
            state: try RenewalState(directory: stateDirectory, key: key, scope: scope),
            rules: try CertificateRules(), connect: { try connect(.write) })
        job.kmsTime = { try? options.target(for: .keys).serverTime() }
        return job
    }

    /// Whether a command without lego's options takes them from a renewal unit's file, or has to ask for them.
    func needsUnitOptions(hasUnit: Bool) -> Bool {
        switch place {
        case _ where renewer != nil: return false
        case .stored: return false
        case .local(let site, _): return hasUnit && !site.isRenewedBySync
        case .key where hasUnit: return true
        case .key:
            switch renewedBy {
            case .renewer, .server: return false
            case .sync, .unit, .manual, .unknown: return true
            }
        }
    }

    /// The error for a site without a job, which names the machine that has one.
    var lackOfJob: CommandFailure {
        var remedy = renewedBy.place
        if let site, store.isRemote { remedy = site.notRenewedBySync.remedy ?? remedy }
        return CommandFailure(
            .input, "this machine does not renew \(siteName ?? key), and has no ACME account for it", remedy: remedy)
    }

    /// Fails if the KMS has only the chain from the adoption, because the site's server keeps the later ones.
    private func checkServed() throws {
        guard case .stored(let site, let fleet) = place, case .server = fleet.renewedBy(site) else { return }
        throw CommandFailure(
            .refused, "\(site.title) renews on its web server, so the KMS does not have the served certificate",
            remedy: fleet.renewedBy(site).place)
    }

    /// Warns a command that names only the key of such a site.
    static func warnIfNotServed(_ chain: CertificateChain?, key: String, _ kms: any KeyManager) {
        guard let chain, kms.currentCertificate(ofKey: key, stored: chain).renewal == .server else { return }
        Output.noteOnce(
            "warning: the web server \(chain.notes.site?.adoptedBy ?? "that adopted it") renews this site by itself, and does not use the chain in the KMS. Run this command there, with --site"
        )
    }

    // MARK: Chains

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

    /// Where the certificates can be read. A site that follows no stored chain yet has only its certificate file.
    var source: ChainStore {
        guard let site, store.chainFile == nil, site.servesOriginal else { return store }
        return ChainStore(file: site.certificateFile)
    }

    /// Whether a web server has replaced the last chain of `source`, or may have.
    func isOutdated(_ chain: CertificateChain, _ kms: any KeyManager) -> Bool {
        guard source.chainFile == nil else { return false }
        // This machine's site follows the stored chain, so no report knows better.
        if site != nil { return chain.standing != .current }
        return kms.currentCertificate(ofKey: key, stored: chain).isStoredChainOutdated
    }

    func currentChain(_ kms: any KeyManager) throws -> CertificateChain {
        let chain = try source.current(key, kms)
        guard isOutdated(chain, kms) else { return chain }
        throw CommandFailure.outdatedChain(ofKey: key, server: chain.notes.site?.adoptedBy)
    }

    /// Connects with the credential of the command line, of the renewal unit, or of the module.
    func connect(_ access: Access) throws -> any KeyManager {
        if case .stored(_, let fleet) = place { return try fleet.kms() }
        if let renewer, options.apiKeyFile == nil { return try renewer.session.get() }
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
            return try connect(access).closing { kms in
                if case .key = place, store.chainFile == nil, kms.storesChains {
                    Self.warnIfNotServed(try? kms.chain(ofKey: key), key: key, kms)
                }
                return try body(kms)
            }
        } catch var failure as CommandFailure where failure.cause == .denied && access == .write && site != nil {
            failure.remedy =
                "A web server can only sign. Run this command on the administrator's machine, with --site \(key.shellWord). Then run `kmsctl nginx sync` here."
            throw failure
        }
    }

    /// Deploys the stored chain, and fails unless NGINX then serves it.
    func deploy(allowsDowngrade: Bool) throws {
        guard isServedHere, case .local(let site, let nginx) = place else { return }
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
