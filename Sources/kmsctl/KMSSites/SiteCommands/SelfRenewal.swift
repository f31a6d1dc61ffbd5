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
import KMSSupport
import OpenSSLCrypto

/// The `site` commands on a web server that renews by itself. Only a new key needs an administrator.
package struct SelfRenewal {
    /// The adopted certificates with the command's name. A site can have an RSA and an EC key.
    package let sites: [InstalledSite]
    let nginx: LocalNginx
    let uses: CertificateUses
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
        uses = inventory.uses
        let named = name.map { (try? inventory.sites(named: $0)) ?? [] }
        sites = (named ?? inventory.sites.filter(\.isSelfRenewed)).filter { $0.entry != nil }
        model = inventory.sites.first(where: \.isSelfRenewed)
    }

    package var renewsSite: Bool { sites.contains(where: \.isSelfRenewed) }

    /// Whether this server renews the site, and NGINX's configuration no longer names its files.
    package var isUnused: Bool {
        renewsSite && !uses.isDynamic && !sites.contains { uses.contains($0.certificateFile) }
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
        let names = sites.filter(\.isSelfRenewed).map(\.name)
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
        if let site = sites.first(where: { PrivateFile.isMissingOrEmpty($0.certificateFile) }) {
            throw CommandFailure(
                .input, "\(site.certificateFile) is not written yet; nothing was changed",
                remedy:
                    "Name it in the site's server block, run `kmsctl nginx sync\(nginx.option)`, and repeat this command."
            )
        }
        return try sites.flatMap { site in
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
            let key = try kms.existing(name) ?? generate(name, material, for: model, kms)
            try kms.checkOrigin(of: key, stored: kms.chain(ofKey: name))
            var entry = SiteList.Entry(
                name: name, slot: model.slot ?? "", key: name, publicKey: try (key.publicKeyInfo ?? []).sha256,
                hosts: names.map(\.text), isPending: false, usesTimer: model.entry?.usesTimer)
            entry.renewal = settings
            entry.renewal?.inherited = nil
            entry.record = settings.record
            entry.record?.adoptedBy = model.entry?.record?.adoptedBy
            entry.files = [entry.combinedFile, entry.chainFile]
            var chain = try order(entry, for: names)
            chain.notes.site = entry.record
            if kms.storesChains { try ChainStore(file: nil).write(chain, name: name, key: key, kms) }
            return (chain, nginx.file(entry.combinedFile))
        }
    }

    /// The site is recorded only with its certificate, so that a failure leaves nothing but the key.
    private func order(_ entry: SiteList.Entry, for names: [AlternativeName]) throws -> CertificateChain {
        let current = try nginx.whileLocked { nginx in
            _ = try list(without: entry, nginx)
            let challenge = HTTPChallenge(nginx)
            var editor = ConfigurationEditor(nginx.configuration.contents)
            guard !challenge.addIncludes(to: Set(challenge.servers(for: entry)), &editor).isEmpty else { return nginx }
            try Transaction.run(nginx) { transaction in
                try editor.apply(in: transaction)
                try transaction.testAndReload(nginx)
            }
            return try nginx.reread()
        }
        var settings = Renewal.Options()
        settings.names = names
        _ = try Renewal(job(for: InstalledSite(entry, in: nginx.directory), current), settings).run()
        try nginx.whileLocked { nginx in
            var list = try list(without: entry, nginx)
            list.sites.append(entry)
            try list.save(nginx, in: FileTransaction())
        }
        return try CertificateChain(file: nginx.file(entry.chainFile))
    }

    private func list(without entry: SiteList.Entry, _ nginx: LocalNginx) throws -> SiteList {
        let list = try SiteList(nginx)
        guard list.sites.contains(where: { $0.name == entry.name || $0.key == entry.key }) else { return list }
        throw CommandFailure(.input, "another site has the key \"\(entry.key)\"", remedy: "Choose a name with --key.")
    }

    /// The server's own credential signs in every KMS.
    func job(for site: InstalledSite, _ nginx: LocalNginx) throws -> RenewalJob {
        let machine = try machine(nginx)
        guard let slot = Observer(machine).slot(of: site) else {
            throw CommandFailure(.input, "this machine has no KMS settings")
        }
        return try ServerRenewer(nginx, machine.settings).job(for: site, connect: slot.kms)
    }

    // MARK: Keys

    /// Moves the site to the key with this name, which is generated if it is missing.
    package func move(to newKey: String) throws -> [SiteSync.Outcome] {
        guard let site = sites.first, sites.count == 1 else {
            throw CommandFailure(
                sites.isEmpty ? .notFound : .input, "--key needs one adopted site of this machine",
                remedy: "Run it on the web server, with a key's name from `kmsctl nginx status` as the site.")
        }
        try provideKey(newKey, for: site)
        var renewal = Renewal.Options()
        renewal.newKey = newKey
        return try sync(site, renewal)
    }

    /// Generates a key of the site's type, unless it exists. A restored KMS can lack even the site's own.
    package func provideKey(_ name: String, for site: InstalledSite) throws {
        guard try Observer(machine(nginx)).slot(of: site)?.object(name) == nil else { return }
        try asAdministrator(of: site) { kms in
            guard try kms.existing(name) == nil else { return }
            let chain = try (try? site.store?.readFile()) ?? CertificateChain(file: site.certificateFile)
            let kind = try KeyKind(subjectPublicKeyInfo: chain.publicKeyInfo, in: ToolContext.get())
            _ = try generate(name, SobjectRequest(kind), for: site, kms)
        }
    }

    private func generate(_ name: String, _ material: SobjectRequest, for site: InstalledSite, _ kms: any KeyManager)
        throws -> Sobject
    {
        try kms.checkServesAllClients(material.objType)
        var request = material
        request.name = name
        request.keyOps = kms.siteKeyOperations
        // The group of this server's other keys is one that it can use.
        for other in try [site] + Inventory(nginx).sites where request.groupID == nil && kms.hasPagedInventory {
            guard other.isManaged, other.slot == site.slot, let key = other.key else { continue }
            request.groupID = try kms.existing(key)?.groupID
        }
        guard request.groupID != nil || !kms.hasPagedInventory else {
            throw CommandFailure(
                .notFound, "the KMS shows no key of this server, so its group is unknown",
                remedy: "Run `kmsctl key generate \(name.shellWord) --group GROUP`, and repeat this command.")
        }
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
        var settings = SiteSync.Options()
        settings.checksAll = true
        let sync = RenewingSync(machine, settings, request: renewal) { try machine.syncedSites(named: [site.name]) }
        return try sync.run().outcomes
    }
}
