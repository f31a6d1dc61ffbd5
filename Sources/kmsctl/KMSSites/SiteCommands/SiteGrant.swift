// SPDX-License-Identifier: Apache-2.0
import CommandSupport
import FortanixAPI
import KMSAdmin
import KMSChains
import KMSClient
import KMSFleet
import KMSModel
import KMSRenewal
import KMSServing
import KMSSupport
import KMSTransport
import OpenSSLCrypto

/// The part of `kmsctl site add` that tells this machine's renewer what a CA in the KMS certifies.
package struct SiteGrant {
    package struct Options {
        /// Nil keeps the site's CA.
        package var authority: String?
        package var isForClient: Bool = false
        package var lifetime: Int64?
        package var commonName: String?

        package init() {}
    }

    let record: SiteRecord.Issuer
    private let old: Grant?
    private let file: GrantFile
    private let keyChoice: ImportedKeyPolicy.Choice
    private var grant: Grant

    /// Checks the request, and lets the renewer sign with the CA's key.
    init(
        _ options: Options, names: [AlternativeName], key: String, of site: StoredSite?, renewer: Renewer,
        _ fleet: FleetAccess
    ) throws {
        file = try renewer.grantFile(ofKey: key)
        keyChoice = renewer.settings.keyPolicy.choice(forKey: key)
        let old = site == nil ? nil : try file.read()
        self.old = old
        guard let name = options.authority ?? old?.authority else {
            throw CommandFailure(.input, "this renewer does not know the site's CA", remedy: "Add --issuer CA.")
        }
        let isForClient = options.isForClient || old?.isForClient == true
        // Anyone with a server file can have written the names of the stored chain.
        let all = ((site?.chain.issuedNames ?? []) + names).map(\.text).unique
        grant = Grant(
            authority: name, names: all, isForClient: isForClient,
            lifetime: options.lifetime ?? old?.lifetime ?? Grant.defaultLifetime, publicKeys: old?.publicKeys ?? [])
        grant.commonName = options.commonName ?? old?.commonName
        grant.unchosenKeys = old?.unchosenKeys
        let unchosen = all.filter { !names.map(\.text).contains($0) && old?.names.contains($0) != true }
        guard unchosen.isEmpty else {
            let command = grant.command(forKey: key)
            throw CommandFailure(
                .refused,
                "the site also has \(Output.firstFew(unchosen)), and the CA certifies only names that you list",
                remedy: "If it should have them, run `\(command)`. Otherwise remove the site first.")
        }
        if old?.authority != name { try fleet.refuseWebServer() }
        let authority = try Self.permit(name, to: renewer, fleet)
        record = SiteRecord.Issuer(name: name, subject: authority.subject, isForClient: isForClient)
        // The CA's constraints may forbid the names, and then nothing is created. No client has this key.
        let context = renewer.rules.context
        _ = try authority.issue(
            for: PrivateKey.generateEC(.nistP256, in: context).subjectPublicKeyInfo(),
            names: all.map(AlternativeName.init(text:)), commonName: grant.commonName,
            purpose: isForClient ? .clientAuthentication : .serverAuthentication, lifetime: 1, at: renewer.rules.now)
    }

    private static func permit(_ name: String, to renewer: Renewer, _ fleet: FleetAccess) throws -> Authority {
        guard !fleet.actsAsRenewer else { return try renewer.authority(name) }
        let kms = try fleet.kms()
        let authority = try AuthorityStore(kms, state: Path.parent(of: renewer.folder.path), fleet.options).get(name)
        try checkApart(authority, from: kms)
        try kms.renewerEntry(ofGroup: renewer.settings.group)?.permit(authority)
        return try renewer.authority(name)
    }

    /// Fails if servers could sign with the CA's key.
    package static func checkApart(_ authority: Authority, from kms: any KeyManager) throws {
        guard !kms.storesChains else {
            return try kms.inGroup(ofAuthority: authority.name) {
                try kms.refuseServers(besideAuthority: authority.name, inGroup: authority.key.groupID)
            }
        }
        do {
            guard try kms.existing(authority.name)?.publicKeyInfo == authority.key.publicKeyInfo else { return }
        } catch let failure as CommandFailure where failure.isRefusal {
            return
        }
        throw CommandFailure(
            .refused, "the sites' slot reaches the key of the CA \"\(authority.name)\", so the servers might too",
            remedy: "Create the CA with --slot, in a place that this slot's credential cannot read. See own-ca.md.")
    }

    /// Whether the site's certificate must be replaced now.
    var changesCertificate: Bool {
        (old?.lifetime, old?.authority, old?.commonName) != (grant.lifetime, grant.authority, grant.commonName)
    }

    /// Returns whether that has changed it.
    ///
    /// - Parameter isChosen: whether the administrator has named the key, or this command has generated it. A server file can
    ///   have created any other, and kept a copy.
    mutating func save(for key: Sobject, isChosen: Bool, _ kms: any KeyManager) throws -> Bool {
        let digest = try key.publicKeyDigest()
        let isImported = !kms.hasGenerated(key)
        let canBeCopied = kms.chainFolder == nil && (isImported || key.keyOps.contains(.export))
        if isChosen || !canBeCopied || grant.publicKeys.contains(digest) {
            grant.publicKeys = (grant.publicKeys + [digest]).unique
        } else if isImported, keyChoice != .keep {
            grant.unchosenKeys = ((grant.unchosenKeys ?? []) + [digest]).unique
        } else {
            let name = kms.name(of: key)
            throw CommandFailure(
                .refused,
                "the key \"\(name)\" \(isImported ? "was imported" : "is exportable"), so copies of it can exist",
                remedy: "If that key is yours, run `\(grant.command(forKey: name))`.")
        }
        try file.write(grant)
        return grant != old
    }

    func undo() throws { try file.write(old) }
}

extension FleetAccess {
    /// Fails on a web server, unless the KMS runs there too.
    fileprivate func refuseWebServer() throws {
        guard (try? Machine.local(nil, options.withoutOverrides).isInGroup) == true else { return }
        let isOwnKMS = try options.target(for: .sites(.change, group: nil)).slot.endpoints.allSatisfy {
            let host = try EndpointURL($0, allowsLoopbackHTTP: true).host
            return Target.isLoopback($0) || SocketAddress("\(host):443")?.isLocal == true
        }
        guard !isOwnKMS else { return }
        throw CommandFailure(
            .refused, "as the group's renewer, this web server would sign with the CA's key",
            remedy: "Use the KMS machine as the renewer, or another one that serves no site.")
    }

    /// Makes this machine the renewer of a group that has none, and returns whether it has.
    ///
    /// - Parameter authority: a CA that must exist.
    func becomeRenewer(ofGroup id: String?, for authority: String, state: String?) throws -> Bool {
        guard contents.renewer(ofGroup: id) == nil, !actsAsRenewer else { return false }
        let kms = try kms()
        try SiteGrant.checkApart(
            AuthorityStore(kms, state: RenewerFolder.directory(state), options).get(authority), from: kms)
        let slot = try options.target(for: .sites(.change, group: nil)).slot
        let name = try kms.name(ofGroup: id) ?? slot.label
        let setup = "kmsctl renewer setup --group \(name.shellWord) --no-acme"
        try refuseWebServer()
        var settings = RenewerSetup.Options()
        settings.omitsACME = true
        do {
            _ = try RenewerSetup(group: name, state: state, kms, options).run(settings)
        } catch var failure as CommandFailure {
            failure.message = "the group has no renewer, and this machine cannot become it: \(failure.message)"
            failure.remedy = "As root, run `\(setup)` first. \(failure.remedy ?? "")"
            throw failure
        }
        Output.note("this machine is now the renewer of the group \(name)")
        return true
    }
}
