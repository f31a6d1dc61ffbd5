// SPDX-License-Identifier: Apache-2.0
import ArgumentParser
import CommandSupport
import FortanixAPI
import KMSAdmin
import KMSChains
import KMSFleet
import KMSNginx
import KMSRenewal
import KMSServing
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

    func lookup(for effect: Need.Effect, state: String?, _ options: ConnectionOptions) -> NameLookup {
        NameLookup(for: effect, options, nginxConf: nginx.nginxConf, state: state)
    }

    func validate(key: String?) throws {
        guard (key == nil) != (site == nil) else {
            throw ValidationError("Specify either a name in the KMS or --site.")
        }
        if site == nil, nginx.nginxConf != nil { throw ValidationError("--nginx-conf needs --site.") }
    }
}

/// What a `cert` command works on. Its options take precedence over what the site records.
struct CertificateSubject {
    private enum Place {
        /// A site of this machine.
        case local(InstalledSite, LocalNginx)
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

    var site: InstalledSite? {
        if case .local(let site, _) = place { site } else { nil }
    }

    /// The blocks that have its certificate, if this machine's NGINX has the site.
    var localBlocks: [NginxSite]? {
        guard case .local(let site, let nginx) = place else { return nil }
        return CertificateUses(nginx.configuration).sites(using: site.certificateFile)
    }

    var stateDirectory: String {
        renewer?.folder.path ?? givenState ?? site?.stateDirectory ?? RenewalState.defaultDirectory
    }

    /// What --site or the argument selects. A domain can have several certificates.
    ///
    /// - Parameters:
    ///   - needsCA: without lego's options, the key of an adopted site also selects that site.
    ///   - isKey: whether the argument can only be the name of an object.
    static func all(
        for effect: Need.Effect, key: String?, _ choice: CertificateSiteOption, chainFile: String?, state: String?,
        _ options: ConnectionOptions, needsCA: Bool = false, isKey: Bool = false
    ) throws -> [CertificateSubject] {
        let lookup = choice.lookup(for: effect, state: state, options)
        let name = choice.site ?? key ?? ""
        var meaning = NameLookup.Meaning.key(name)
        if choice.site != nil {
            meaning = .sites(try lookup.sites(named: name, onlyLocal: chainFile != nil))
        } else if !isKey, chainFile == nil {
            meaning = try lookup.certificateOwner(named: name)
        }
        switch meaning {
        case .sites(let sites):
            let subjects = try sites.map {
                try CertificateSubject($0, named: name, lookup, chainFile: chainFile, state: state, options)
            }
            for subject in subjects { try subject.checkServed() }
            return subjects
        case .key(let key):
            var place = Place.key
            let isAdoptedFile = chainFile.map { PrivateFile.exists(Path.parent(of: $0) + "/sites.json") }
            if isAdoptedFile ?? needsCA, let nginx = try LocalNginx.ifReadable(),
                let site = adoptedSite(key: key, chainFile: chainFile, in: nginx)
            {
                place = .local(site, nginx)
            }
            var subject = CertificateSubject(
                place, key: key, siteName: nil, chainFile: chainFile, state: state, options)
            if needsCA { try subject.findRenewer(lookup) }
            return [subject]
        }
    }

    /// The same for a command that needs exactly one certificate.
    init(
        for effect: Need.Effect, key: String?, _ choice: CertificateSiteOption, chainFile: String?, state: String?,
        _ options: ConnectionOptions, needsCA: Bool = false, isKey: Bool = false
    ) throws {
        let found = try Self.all(
            for: effect, key: key, choice, chainFile: chainFile, state: state, options, needsCA: needsCA, isKey: isKey)
        guard found.count == 1, let subject = found.first else {
            throw CommandFailure.ambiguity(of: choice.site ?? key ?? "", among: found.map { $0.site?.name ?? $0.key })
        }
        self = subject
    }

    /// The certificates of the site that a `site` command names. There is at least one.
    static func all(
        for effect: Need.Effect, site name: String, _ nginx: NginxOption, state: String?, _ options: ConnectionOptions
    ) throws -> [CertificateSubject] {
        let lookup = NameLookup(for: effect, options, nginxConf: nginx.nginxConf, state: state)
        return try lookup.sites(named: name).map {
            try CertificateSubject($0, named: name, lookup, chainFile: nil, state: state, options)
        }
    }

    private init(
        _ found: NameLookup.FoundSite, named name: String, _ lookup: NameLookup, chainFile: String?, state: String?,
        _ options: ConnectionOptions
    ) throws {
        let place: Place =
            switch found {
            case .local(let site, let nginx): .local(site, nginx)
            case .stored(let site, let fleet): .stored(site, fleet)
            }
        self.init(place, key: found.key, siteName: name, chainFile: chainFile, state: state, options)
        try findRenewer(lookup)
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

    // MARK: Renewal

    private mutating func findRenewer(_ lookup: NameLookup) throws {
        if case .stored(let site, let fleet) = place {
            renewer = fleet.localRenewer(of: site)
        } else if store.chainFile == nil {
            renewer = try lookup.renewer(ofKey: key)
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
        guard case .local(let site, let nginx) = place, site.isSelfRenewed else { return nil }
        return try ServerRenewer(nginx, MachineSettings(nil)).job(for: site) { try connect(.change) }
    }

    /// The job with lego's options from the command line.
    func job(with legoOptions: [String]) throws -> RenewalJob {
        var acme = ACMESettings(options: try LegoOptions(legoOptions), stateDirectory: stateDirectory)
        acme.isQuiet = false
        let scope = [options.slot, store.chainFile.map(Target.absolute)]
        var job = RenewalJob(
            key: key, store: store, source: .acme(acme),
            state: try RenewalState(directory: stateDirectory, key: key, scope: scope),
            rules: try CertificateRules(), connect: { try connect(.change) })
        job.kmsTime = { try? options.target(for: .keys(.read)).serverTime() }
        return job
    }

    /// The error for a site without a job, which names the machine that has one.
    var lackOfJob: CommandFailure {
        var remedy = renewedBy.place
        if siteName == nil {
            remedy += " Or specify lego's options after --, such as: -- --email ADDRESS --accept-tos --http."
        }
        if let site, store.isRemote { remedy = site.notSelfRenewed.remedy ?? remedy }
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

    /// For a command that names only the key of such a site. A change would reach no client, so it is refused.
    static func checkServed(_ chain: CertificateChain?, key: String, isChange: Bool, _ kms: any KeyManager) throws {
        guard let chain, kms.currentCertificate(ofKey: key, stored: chain).renewal == .server else { return }
        let failure = CommandFailure(
            .refused,
            "the web server \(chain.notes.site?.adoptedBy ?? "that adopted it") renews this site by itself, and does not use the chain in the KMS",
            remedy: "Run this command there, with --site.")
        if isChange { throw failure }
        Output.noteOnce("warning: \(failure.sentence)")
    }

    // MARK: Chains

    private static func adoptedSite(key: String?, chainFile: String?, in nginx: LocalNginx) -> InstalledSite? {
        let sites = ((try? Inventory(nginx).sites) ?? []).filter { site in
            let hasFile = chainFile.map { [site.certificateFile, site.store?.chainFile].contains($0.realPath) } ?? true
            return site.isSelfRenewed && site.key == key && hasFile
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

    /// Whether this machine has revoked the chain, with this command's state, a default one, or that of a renewer.
    /// Other machines' revocations are in the notes of the current chain.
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

    func connect(_ effect: Need.Effect) throws -> any KeyManager {
        if case .stored(_, let fleet) = place { return try fleet.kms() }
        // A change of a chain file only reads the KMS.
        let inKMS = store.chainFile == nil ? effect : .read
        let need: Need = site == nil ? .keys(inKMS) : .local(inKMS, namesOnlyKey: siteName == nil)
        return try CommandAccess.connect(for: need, site: site, renewer: renewer, options)
    }

    func withKMS<Value>(_ effect: Need.Effect, _ body: (any KeyManager) throws -> Value) throws -> Value {
        if effect == .change, let site, site.store == nil, store.chainFile == nil {
            throw CommandFailure(
                .input, "\(site.title) follows no stored chain",
                remedy: "Replace \(site.certificateFile), and reload NGINX. See also `kmsctl nginx status`.")
        }
        do {
            return try connect(effect).closing { kms in
                if case .key = place, store.chainFile == nil, kms.storesChains {
                    try Self.checkServed(try? kms.chain(ofKey: key), key: key, isChange: effect == .change, kms)
                }
                return try body(kms)
            }
        } catch var failure as CommandFailure where failure.cause == .denied && effect == .change && site != nil {
            failure.remedy =
                "A web server can only sign. Run this command on the administrator's machine, with --site \(key.shellWord). Then run `kmsctl nginx sync` here. With a token for OpenBao or Vault, you can add --slot openbao here instead."
            throw failure
        }
    }

    /// Deploys the stored chain, and fails unless NGINX and the services then serve it.
    func deploy(allowsDowngrade: Bool) throws {
        guard isServedHere, case .local(let site, let nginx) = place else { return }
        var module = options
        module.apiKeyFile = nil
        // The module has no slot for the administrator's variables.
        if options.identityFacts(for: .keys(.read)).slot == .administrator { module.slot = nil }
        var settings = SiteSync.Options.deployment
        settings.allowsDowngrade = allowsDowngrade
        let machine = try Machine(nginx, MachineSettings(module))
        let outcomes = try machine.whileLocked {
            try SiteSync(machine, options: settings).run(machine.nginx.installations.filter { $0.name == site.name })
        }
        // The command has printed its one JSON value.
        if !options.json { try SyncReport.show(outcomes, asJSON: false) }
        try SyncReport.fail(outcomes, asJSON: options.json)
        guard outcomes.contains(where: { $0.status.observation.ignoresStoredChain }) else { return }
        throw CommandFailure(
            .data, "the stored certificate is not served, because \(site.certificateFile) is newer or has other names",
            remedy: "If the change is intended, replace that file, and reload NGINX.")
    }
}
