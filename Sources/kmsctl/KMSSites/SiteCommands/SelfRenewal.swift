// SPDX-License-Identifier: Apache-2.0
import CommandSupport
import FortanixAPI
import KMSAdmin
import KMSChains
import KMSClient
import KMSFleet
import KMSModel
import KMSNginx
import KMSRenewal
import KMSServing
import OpenSSLCrypto

/// The `site` commands on a web server that renews by itself. Sync orders and deploys, with the server's own credential.
package struct SelfRenewal {
    /// The adopted certificates with the command's name. A site can have an RSA and an EC key.
    package let sites: [InstalledSite]
    let nginx: LocalNginx
    /// A new site gets this one's settings.
    private let model: InstalledSite?
    private let options: ConnectionOptions

    /// Returns nil unless this user can read the sites of this machine's NGINX.
    ///
    /// - Parameter name: nil for all sites that this server renews.
    package init?(of name: String?, nginxConf: String?, _ options: ConnectionOptions) throws {
        guard let nginx = try nginxConf.map({ try LocalNginx(path: $0) }) ?? (try? LocalNginx.ifReadable()),
            let inventory = try? Inventory(nginx)
        else { return nil }
        self.nginx = nginx
        self.options = options
        let named = name.map { (try? inventory.sites(named: $0)) ?? [] }
        sites = (named ?? inventory.sites.filter(\.isRenewedBySync)).filter { $0.entry != nil }
        model = inventory.sites.first(where: \.isRenewedBySync)
    }

    package var renewsSite: Bool { sites.contains(where: \.isRenewedBySync) }

    /// Whether this server renews the site, and NGINX's configuration no longer names its files.
    package var isUnused: Bool {
        let uses = CertificateUses(nginx.configuration)
        return renewsSite && !uses.isDynamic && !sites.contains { uses.contains($0.certificateFile) }
    }

    /// Whether a new site would be this server's to renew, because its group has no renewer.
    package func takesNewSites() throws -> Bool {
        guard sites.isEmpty, let model else { return false }
        return try Observer(machine(nginx)).slot(of: model)?.renewers().values.contains(where: \.usesACME) == false
    }

    /// Whether the command could delete the site in the KMS. A cloud stores none, and a web server only signs.
    package func canRemoveStoredSite() throws -> Bool {
        let need = Need.sites(.stop, group: nil)
        guard ![.slot, .nobody].contains(IdentityRule.identity(for: need, options.identityFacts(for: need))) else {
            return false
        }
        return try options.connect(for: need).closing(\.storesChains)
    }

    /// Ends the renewal of a site whose key is deleted. Sync does that only for a renewer's sites.
    package func forget() throws {
        let names = sites.filter(\.isRenewedBySync).map(\.name)
        guard !names.isEmpty else { return }
        try nginx.whileLocked { nginx in
            try SiteRelease(nginx, sites: names, for: .removalFromKMS, reportingWith: options).apply()
        }
    }

    func machine(_ nginx: LocalNginx) throws -> Machine {
        try Machine(nginx, MachineSettings(options.withoutOverrides))
    }

    // MARK: Names

    package func add(_ names: [AlternativeName], allowsDowngrade: Bool) throws -> [SiteSync.Outcome] {
        try sites.flatMap { site in
            var renewal = Renewal.Options()
            let current = try CertificateChain(file: site.certificateFile).names
            renewal.names = current + names.notCovered(by: current)
            renewal.allowsDowngrade = allowsDowngrade
            return try sync(site, renewal)
        }
    }

    /// Generates the key, and orders the certificate. Sync writes the site's file once a `server` block names it.
    package func create(_ names: [AlternativeName], key name: String, _ material: SobjectRequest) throws
        -> (chain: CertificateChain, file: String)
    {
        guard let model, let settings = model.renewal else { throw CommandFailure(.input, "sync renews no site") }
        return try asAdministrator(of: model) { kms in
            let key = try kms.existing(name) ?? generate(name, material, besides: model, kms)
            try kms.checkOrigin(of: key, stored: kms.chain(ofKey: name))
            var entry = SiteList.Entry(
                name: name, slot: model.slot ?? "", key: name, publicKey: try (key.publicKeyInfo ?? []).sha256,
                hosts: names.map(\.text), isPending: false, usesTimer: model.entry?.usesTimer)
            entry.renewal = settings
            entry.renewal?.inherited = nil
            entry.record = settings.record
            entry.record?.adoptedBy = model.entry?.record?.adoptedBy
            entry.files = [entry.combinedFile, entry.chainFile]
            var chain = try nginx.whileLocked { try order(entry, for: names, $0) }
            chain.notes.site = entry.record
            if kms.storesChains { try ChainStore(file: nil).write(chain, name: name, key: key, kms) }
            return (chain, nginx.file(entry.combinedFile))
        }
    }

    /// The site is recorded only with its certificate, so that a failure leaves nothing but the key.
    private func order(_ entry: SiteList.Entry, for names: [AlternativeName], _ nginx: LocalNginx) throws
        -> CertificateChain
    {
        var list = try SiteList(nginx)
        guard !list.sites.contains(where: { $0.name == entry.name || $0.key == entry.key }) else {
            throw CommandFailure(
                .input, "another site has the key \"\(entry.key)\"", remedy: "Choose a name with --key.")
        }
        let challenge = HTTPChallenge(nginx)
        var editor = ConfigurationEditor(nginx.configuration.contents)
        if !challenge.addIncludes(to: Set(challenge.servers(for: entry)), &editor).isEmpty {
            try Transaction.run(nginx) { transaction in
                try editor.apply(in: transaction)
                try transaction.testAndReload(nginx)
            }
        }
        let current = try nginx.reread()
        let observer = try Observer(machine(current))
        let site = InstalledSite(entry, in: nginx.directory)
        guard let slot = observer.slot(of: site) else {
            throw CommandFailure(.input, "this machine has no KMS settings")
        }
        var settings = Renewal.Options()
        settings.names = names
        _ = try Renewal(LocalJobs(current, observer.host).job(for: site, connect: slot.kms), settings).run()
        list.sites.append(entry)
        try list.save(nginx, in: FileTransaction())
        return try CertificateChain(file: nginx.file(entry.chainFile))
    }

    // MARK: Keys

    /// - Parameter newKey: the name of another key, which is generated if it is missing; nil for a new version.
    package func rotate(to newKey: String?) throws -> [SiteSync.Outcome] {
        guard newKey == nil || sites.count == 1 else {
            throw CommandFailure(
                sites.isEmpty ? .notFound : .input, "--key needs one adopted site of this machine",
                remedy: "Run it on the web server, with a key's name from `kmsctl nginx status` as the site.")
        }
        return try sites.flatMap { site in
            let observer = try Observer(machine(nginx))
            var renewal = Renewal.Options()
            renewal.newKey = newKey
            let name = site.key ?? site.name
            if let newKey {
                if try observer.slot(of: site)?.kms().existing(newKey) == nil {
                    _ = try asAdministrator(of: site) { kms in
                        let model = try kms.key(name)
                        try kms.checkServesAllClients(model.objType)
                        return try kms.generateSiteKey(named: newKey, like: model)
                    }
                }
            } else if !observer.status(of: site, .full).observation.hasUncertifiedKey {
                // Otherwise an interrupted run has generated the key.
                renewal.newKey = try asAdministrator(of: site) { kms in
                    let key = try kms.successor(ofKey: name) ?? kms.replace(key: name)
                    return kms.remedies.offersRotation ? nil : kms.name(of: key)
                }
            }
            renewal.isForced = renewal.newKey == nil
            return try sync(site, renewal)
        }
    }

    private func generate(
        _ name: String, _ material: SobjectRequest, besides site: InstalledSite, _ kms: any KeyManager
    ) throws
        -> Sobject
    {
        try kms.checkServesAllClients(material.objType)
        var request = material
        request.name = name
        request.groupID = try kms.key(site.key ?? site.name).groupID
        request.keyOps = kms.siteKeyOperations
        return try kms.generate(request)
    }

    func connect(for site: InstalledSite) throws -> any KeyManager {
        try CommandAccess.connect(for: .local(.change, namesOnlyKey: false), site: site, renewer: nil, options)
    }

    private func asAdministrator<Value>(of site: InstalledSite, _ body: (any KeyManager) throws -> Value) throws
        -> Value
    {
        try Self.explainingDenial { try connect(for: site).closing(body) }
    }

    package static func explainingDenial<Value>(_ body: () throws -> Value) throws -> Value {
        do {
            return try body()
        } catch var failure as CommandFailure where failure.cause == .denied {
            failure.remedy =
                "A new key needs an administrator. Run `kmsctl login`, set the cluster's token, or add --api-key-file."
            throw failure
        }
    }

    func sync(_ site: InstalledSite, _ renewal: Renewal.Options) throws -> [SiteSync.Outcome] {
        let machine = try machine(nginx)
        return try machine.whileLocked {
            var settings = SiteSync.Options()
            settings.renewal = renewal
            settings.checksAll = true
            return try SiteSync(machine, options: settings).run(machine.syncedSites(named: [site.name]))
        }
    }
}
