// SPDX-License-Identifier: Apache-2.0
import CommandSupport
import FortanixAPI
import KMSAdmin
import KMSChains
import KMSFleet
import KMSModel
import KMSRenewal
import KMSServing
import KMSSupport
import OpenSSLCrypto

/// `kmsctl site add`: a key, a placeholder, and then the certificate. A repeat finds each step.
package struct SiteAddition {
    package enum Source { case http, dns, csr }

    package struct Options {
        package var names: [AlternativeName] = []
        package var group: String?
        package var key: String?
        /// The type of its key; nil for any existing key, or a new one of the default type.
        package var keyType: TLSKeyType?
        /// An empty one removes the site's profile.
        package var profile: String?
        /// Nil for the site's earlier one, or for the default.
        package var source: Source?
        package var acmeServer: String?
        package var grant: SiteGrant.Options = .init()

        package init() {}
    }

    package struct Result {
        package let key: String
        package let chain: CertificateChain
        package let isChanged: Bool
        /// The CSR for a CA without ACME.
        package var request: String?
        package var isServedHere: Bool

        package init(
            key: String, chain: CertificateChain, isChanged: Bool, request: String? = nil, isServedHere: Bool = false
        ) {
            (self.key, self.chain, self.isChanged, self.request, self.isServedHere) = (
                key, chain, isChanged, request, isServedHere
            )
        }
    }

    private let options: Options
    private let fleet: FleetAccess

    package init(_ options: Options, _ fleet: FleetAccess) {
        self.options = options
        self.fleet = fleet
    }

    private var first: String { options.names.first?.text ?? "" }

    private var isForClient: Bool { options.grant.isForClient }

    /// A client can have the name of a server.
    private var defaultKey: String {
        let name = HostName.keyName(for: first)
        return isForClient && !name.hasSuffix("client") ? HostName.keyName(for: name.prefix(41) + "-client") : name
    }

    private func place() throws -> (existing: StoredSite?, group: String?) {
        let chosenGroup = try options.group.flatMap { try groupID($0) }
        let existing = try existingSite(in: chosenGroup)
        return (existing, try existing?.groupID ?? chosenGroup ?? defaultGroup())
    }

    /// A CA in the KMS needs no `renewer setup`. Returns whether this machine has become the renewer.
    package func setUpRenewer(state: String?) throws -> Bool {
        guard let authority = options.grant.authority else { return false }
        return try fleet.becomeRenewer(ofGroup: place().group, for: authority, state: state)
    }

    package func run(_ wait: SiteWait) throws -> Result {
        let (existing, group) = try place()
        let key = existing?.key ?? options.key ?? defaultKey
        try checkNames(key: key, group: group, isNew: existing == nil)
        try checkType(ofKey: key)
        var grant = try grant(of: existing, key: key, group: group)
        let record = try record(for: existing, group: group, issuer: grant?.record)
        if record.renewal != .renewer { try fleet.kms().requireSigningLogin() }
        if let existing {
            noteKeptNames(of: existing)
            try rememberCA(of: existing)
        }
        let isChosen = try options.key != nil || (grant != nil && fleet.kms().existing(key) == nil)
        let siteKey = try existing == nil ? create(key, group: group) : fleet.kms().signingKey(key)
        var isChanged = try grant?.save(for: siteKey, isChosen: isChosen, fleet.kms()) == true
        if let existing {
            if try update(existing, to: record) { isChanged = true }
        } else {
            try storePlaceholder(for: siteKey, name: key, record)
            isChanged = true
        }
        let site: StoredSite = StoredSite(
            key: key, groupID: group, chain: try ChainStore(file: nil).current(key, fleet.kms()), storedAt: nil)
        for twin in fleet.twins(of: site) where Set(twin.chain.siteNames) != Set(site.chain.siteNames) {
            let names = (twin.chain.siteNames + site.chain.siteNames).unique
            let behind = names.count > twin.chain.siteNames.count ? twin.key : key
            Output.note(
                "warning: the certificates of \"\(key)\" and \"\(twin.key)\" have different names. If one server block has both, run"
                    + " `kmsctl site add \(names.map(\.shellWord).joined(separator: " ")) --key \(behind.shellWord)`")
        }
        func endGrant() throws {
            if record.issuer == nil { try existing.flatMap(fleet.localRenewer)?.grantFile(ofKey: key).write(nil) }
        }
        guard record.renewal == .renewer else {
            try endGrant()
            let request: String? = site.chain.awaitsCertificate ? try fleet.kms().signingRequest(for: site) : nil
            return Result(key: key, chain: site.chain, isChanged: isChanged, request: request)
        }
        let chain: CertificateChain
        do {
            chain = try wait.certificate(of: site, fleet, ordersIfDue: isChanged) {
                let isOutdated = grant.map { $0.changesCertificate } == true && $0.der == site.chain.der
                guard !isOutdated, record.issuer == nil || record.isFromOwnCA($0) else { return false }
                return !$0.isPlaceholder && !$0.awaitsFirstOrder && options.names.notCovered(by: $0.names).isEmpty
            }
        } catch let failure as CommandFailure where failure.code == .issuance {
            throw try restoringCA(of: existing, grant, after: failure)
        }
        try endGrant()
        if existing?.record?.renewal != .renewer, chain.der == site.chain.der, !fleet.options.json {
            let day = Timestamp(seconds: chain.renewalTime).rfc3339.prefix(10)
            Output.note(
                "the renewer replaces this certificate on about \(day). To do that now, run `kmsctl site renew \(key.shellWord)`"
            )
        }
        return Result(
            key: key, chain: chain, isChanged: isChanged || chain.der != site.chain.der,
            isServedHere: fleet.syncThisMachine(for: site))
    }

    /// Returns nil unless the site is to have a CA in the KMS.
    private func grant(of site: StoredSite?, key: String, group: String?) throws -> SiteGrant? {
        let leavesCA = options.source != nil || options.acmeServer != nil || options.profile != nil
        guard options.grant.authority != nil || (site?.record?.issuer != nil && !leavesCA) else {
            guard options.grant.lifetime == nil, !isForClient else {
                throw CommandFailure(.input, "--lifetime and --client need a CA in the KMS", remedy: "Add --issuer CA.")
            }
            return nil
        }
        if let site, site.record?.renewal == .server {
            throw site.renewedByServer("A web server must not sign with a CA's key.")
        }
        guard let record = fleet.contents.renewer(ofGroup: group) else { throw Self.lackOfRenewer }
        guard let renewer = fleet.localRenewer(ofGroup: group) else {
            throw fleet.access.damage.first
                ?? CommandFailure(
                    .input, "only the group's renewer can be told what a CA certifies",
                    remedy:
                        "Run this command as root on \(record.host). If that has lost its folder, run `kmsctl renewer setup --group GROUP --replace` first."
                )
        }
        if let site, isForClient, !site.isForClient, !site.chain.isOnlyForClients {
            throw CommandFailure(
                .refused, "\(site.title) has a server's certificate, which --client would replace",
                remedy: "Choose another name with --key.")
        }
        return try SiteGrant(options.grant, names: options.names, key: key, of: site, renewer: renewer, fleet)
    }

    /// A renewer that has yet to see the certificate would take it for one of the new CA, and order nothing.
    private func rememberCA(of site: StoredSite) throws {
        guard options.acmeServer != nil, site.record?.renewal == .renewer, let renewer = fleet.localRenewer(of: site)
        else { return }
        let state = try renewer.state(ofKey: site.key)
        try state.whileLocked {
            var record = state.read()
            guard record.certificate != site.chain.fingerprint else { return }
            record.adopt(site.chain, from: renewer.server(of: site.record))
            try state.write(record)
        }
    }

    /// A CA that has failed its first order must not get the site's renewals.
    private func restoringCA(of site: StoredSite?, _ grant: SiteGrant?, after failure: CommandFailure) throws
        -> CommandFailure
    {
        guard let site, !site.chain.isPlaceholder else { return failure }
        let old = site.record ?? SiteRecord(.manual)
        let hasOtherServer = site.record != nil && options.acmeServer != nil && options.acmeServer != old.acmeServer
        guard hasOtherServer || grant != nil || old.issuer != nil else { return failure }
        try grant?.undo()
        try fleet.kms().updateRecord(ofKey: site.key) { record, _ in
            record.acmeServer = old.acmeServer
            record.renewal = old.renewal
            record.issuer = old.issuer
            if grant != nil { record.wantedNames = old.wantedNames }
        }
        var failure: CommandFailure = failure
        failure.message += "; the site keeps its CA"
        if failure.cause == .downgrade { failure.remedy = "If its clients trust the new CA, add --allow-downgrade." }
        return failure
    }

    private func groupID(_ name: String?) throws -> String? {
        var object: SobjectRequest = SobjectRequest()
        object.objType = .certificate
        // The renewer's app may not list groups.
        return fleet.actsAsRenewer
            ? fleet.onlyLocalGroup ?? fleet.contents.onlyRenewersGroup
            : try fleet.kms().request(object, group: name).groupID
    }

    private func defaultGroup() throws -> String? {
        try fleet.contents.onlyRenewersGroup ?? fleet.onlyLocalGroup ?? groupID(nil)
    }

    /// The site of --key, or else the one with the first name.
    private func existingSite(in group: String?) throws -> StoredSite? {
        var found = fleet.contents.sites.filter { site in
            (group == nil || site.groupID == group) && (options.key.map { $0 == site.key } ?? site.isCalled(first))
        }
        // Without --client, a client's site is meant only if no server has its name, and no CA is given.
        let wantsServer = options.grant.authority != nil || options.source != nil || found.contains { !$0.isForClient }
        if options.key == nil, isForClient || wantsServer { found.removeAll { $0.isForClient != isForClient } }
        if found.count > 1, let type = options.keyType?.family {
            let same = try found.filter { try fleet.kms().key($0.key).objType == type }
            if !same.isEmpty { found = same }
        }
        guard found.count > 1 else { return try found.first.map(fleet.kms().corrected) }
        throw CommandFailure(
            .input, "\(first) has several certificates",
            remedy: "Run this command for each of them, with --key: \(Output.firstFew(found.map(\.key))).")
    }

    private func checkNames(key: String, group: String?, isNew: Bool) throws {
        guard key != RenewerRecord.transitKey else {
            throw CommandFailure(.input, "the key name \"\(key)\" is reserved", remedy: "Choose another with --key.")
        }
        let own: StoredSite? = fleet.contents.sites.first { $0.key == key }
        let isClient = isForClient || own?.isForClient == true
        for site in fleet.contents.sites where site.groupID == group && site.key != key && site.isForClient == isClient
        {
            let isTaken: (String) -> Bool = { site.hasName($0) && (isNew || own?.hasName($0) != true) }
            guard let name = options.names.map(\.text).first(where: isTaken) else { continue }
            // NGINX serves an RSA and an EC certificate for the same names.
            let type = try fleet.kms().existing(key)?.objType ?? options.keyType?.family
            if let type, site.hasName(first), try fleet.kms().key(site.key).objType != type { continue }
            throw CommandFailure(
                .refused, "\(name) already belongs to the site \(site.title), with the key \"\(site.key)\"",
                remedy: "Omit that name. To add names to that site, list \(site.title) first, and omit --key.")
        }
        if let damaged = fleet.contents.damaged.first(where: { $0.key == key }) { throw damaged.failure }
        // A placeholder's names can be corrected, and a certificate without names belongs to no site.
        let isOtherSite: Bool =
            own.map { site in
                !site.chain.issuedNames.isEmpty && !options.names.contains { site.isCalled($0.text) }
            } ?? false
        guard isNew || isOtherSite, let own else { return }
        throw CommandFailure(
            .refused,
            "the key \"\(key)\" belongs to the site \(own.title)" + (own.groupID == group ? "" : " in another group"),
            remedy:
                "For a new site, choose another name with --key. To add names to that site, list \(own.title) first.")
    }

    private func checkType(ofKey name: String) throws {
        guard let type = options.keyType, let key = try fleet.kms().existing(name), !key.has(type),
            try (fleet.kms() as? OtherKMS)?.hasDeletedChain(ofKey: name) != true
        else { return }
        var remedy = "To change the site's key, run `kmsctl site rotate \(name.shellWord) --key-type \(type.rawValue)`."
        if key.state == .deleted {
            remedy = "Choose another name with --key, or erase that key: `kmsctl key delete --now \(name.shellWord)`."
        } else if key.objType != type.family {
            remedy +=
                " To give the site a second key, add --key \(name.prefix(42))-\(type.family.rawValue.lowercased())."
        }
        throw CommandFailure(
            .refused, "the key \"\(name)\" exists, and has another type than --key-type", remedy: remedy)
    }

    private func noteKeptNames(of site: StoredSite) {
        let kept = site.chain.issuedNames.filter { !options.names.contains($0) }
        guard let name = kept.last, missingNames(of: site.chain).isEmpty, !fleet.options.json else { return }
        Output.note("the site keeps \(name.text). \(site.advice(toDrop: name.text, fleet.renewedBy(site)))")
    }

    private func record(for site: StoredSite?, group: String?, issuer: SiteRecord.Issuer?) throws -> SiteRecord {
        var record: SiteRecord = site.map { $0.record ?? SiteRecord(.manual) } ?? SiteRecord(.renewer)
        if let site, site.isForClient, issuer == nil, options.source != .csr {
            throw CommandFailure(.refused, "ACME CAs certify no client, such as \(site.title)", remedy: "Use --issuer.")
        }
        record.issuer = issuer
        if issuer != nil {
            record.renewal = .renewer
            return record
        }
        // If a server added its renewal after the adoption, the stored record says manual. Its handover begins here.
        let isStoredAsManual = fleet.contents.sites.first { $0.key == site?.key }?.record?.renewal == .manual
        let isHandover = isStoredAsManual && (options.source == .http || options.source == .dns)
        if let site, record.renewal == .server, !isHandover {
            throw site.renewedByServer(
                "Run this command as root on that server."
            )
        }
        if let profile = options.profile {
            record.renewal = .renewer
            record.preferences.profile = profile.isEmpty ? nil : profile
            record.preferences.preferredProfile = nil
        }
        if options.source == .csr { record.renewal = .manual }
        if options.source == .http || options.source == .dns || options.acmeServer != nil { record.renewal = .renewer }
        guard record.renewal == .renewer else {
            if let site, options.source == nil, site.chain.isPlaceholder || !missingNames(of: site.chain).isEmpty {
                throw CommandFailure(
                    .input, "\(site.title) gets its certificates from a CA without ACME",
                    remedy: "Add --csr FILE. To let the renewer order them, add --challenge http or dns.")
            }
            return record
        }
        guard let renewer = fleet.contents.renewer(ofGroup: group) else { throw Self.lackOfRenewer }
        guard renewer.usesACME else { throw Renewer.lackOfACME(group: options.group) }
        guard options.keyType?.family != .mldsa || options.acmeServer != nil else {
            throw CommandFailure(.input, "no public CA certifies an ML-DSA key for NGINX", remedy: "Add --issuer CA.")
        }
        let kept: [AlternativeName] = site?.chain.issuedNames ?? []
        let hasWildcard: Bool = (kept + options.names).contains { $0.text.hasPrefix("*") }
        let hasAddress: Bool = options.names.contains { AlternativeName(address: $0.text) != nil }
        let prefersDNS: Bool = site == nil ? renewer.usesDNS && !hasAddress : record.needsDNS == true
        let needsDNS: Bool = options.source.map { $0 == .dns } ?? (hasWildcard || prefersDNS)
        guard needsDNS || !hasWildcard else {
            throw CommandFailure(.input, "a wildcard needs a DNS challenge", remedy: "Omit --challenge http.")
        }
        // The web servers learn of an ACME account only from the KMS.
        if try !needsDNS && fleet.kms().chainFolder != nil { throw Renewer.lackOfProvider(group: options.group) }
        if needsDNS, !renewer.usesDNS { throw Renewer.lackOfProvider(group: options.group) }
        if needsDNS != (record.needsDNS == true) { record.needsDNS = needsDNS }
        record.acmeServer = options.acmeServer ?? (site == nil ? renewer.acmeServer : record.acmeServer)
        return record
    }

    private static var lackOfRenewer: CommandFailure {
        CommandFailure(
            .input, "the group has no renewer, so nothing would order the certificate",
            remedy:
                "Run `kmsctl renewer setup --group GROUP --acme-email ADDRESS` first. For a CA without ACME, add --csr FILE, and for one in the KMS, --issuer CA."
                + " A server that renews by itself has other steps: see self-renewal.md."
        )
    }

    private func missingNames(of chain: CertificateChain) -> [AlternativeName] {
        options.names.notCovered(by: chain.names)
    }

    /// The command's names replace those that an earlier one wanted, so that a mistyped name can be withdrawn.
    private func update(_ site: StoredSite, to new: SiteRecord) throws -> Bool {
        let key: Sobject = try fleet.kms().signingKey(site.key)
        if options.source == .csr, options.key == nil { try fleet.kms().checkOrigin(of: key, stored: site.chain) }
        if site.chain.isPlaceholder, Set(site.chain.names) != Set(options.names.withoutOverlap) {
            try storePlaceholder(for: key, name: site.key, new)
            return true
        }
        if let wanted = site.record?.wantedNames, case let given = Set((site.chain.names + options.names).map(\.text)),
            case let dropped = wanted.filter({ !given.contains($0) }), !dropped.isEmpty
        {
            Output.note("the site no longer waits for \(Output.firstFew(dropped))")
        }
        if new.renewal == .manual, site.record?.renewal == .renewer {
            Output.note("the renewer no longer renews \(site.title). To undo that, use --challenge instead of --csr")
            FileUsers.warnings(aboutSitesOf: [site.key]).forEach(Output.note)
        }
        return try fleet.kms().updateRecord(ofKey: site.key) { record, chain in
            record = new
            let missing: [AlternativeName] = missingNames(of: chain)
            record.wantedNames = missing.isEmpty ? nil : (chain.names + missing).withoutOverlap.map(\.text)
        }
    }

    private func create(_ name: String, group: String?) throws -> Sobject {
        let kms: any KeyManager = try fleet.kms()
        guard kms.hasChainStore else {
            throw CommandFailure(
                .refused, "kmsctl stores no certificates in this KMS",
                remedy: "Use `kmsctl key generate` and `kmsctl cert renew --chain-file`.")
        }
        guard try kms.existing(name) == nil || kms.chain(ofKey: name)?.isAuthority != true else {
            throw CommandFailure(.refused, "\"\(name)\" is the key of a CA", remedy: "Choose another name with --key.")
        }
        let certificateName = kms.certificateName(ofKey: name) ?? name
        if certificateName != name, try kms.existing(certificateName) != nil {
            throw CommandFailure(
                .refused, "the object \"\(certificateName)\" already exists",
                remedy: "Choose another name with --key, or run `kmsctl key delete \(certificateName.shellWord)`.")
        }
        if let old = try kms.existing(name) {

            guard old.groupID == group else {
                throw CommandFailure(
                    .refused, "the key \"\(name)\" exists in another group", remedy: "Choose another name with --key.")
            }
            if let transit = kms as? OtherKMS, try transit.hasDeletedChain(ofKey: name) {
                try transit.replaceDeletedKey(old, as: options.keyType ?? .defaultEC)
            } else if options.key == nil {
                try kms.checkOrigin(of: old, stored: nil)
            }
        } else {
            var request = (options.keyType ?? .defaultEC).material
            try kms.checkServesAllClients(request.objType)
            request.name = name
            request.groupID = group
            request.keyOps = kms.siteKeyOperations
            _ = try kms.generate(request)
        }
        return try kms.signingKey(name)
    }

    private func storePlaceholder(for key: Sobject, name: String, _ record: SiteRecord) throws {
        var chain: CertificateChain = try .placeholder(
            for: key.publicKeyInfo ?? [], names: options.names.withoutOverlap, rules: CertificateRules())
        chain.notes.site = record
        chain.notes.site?.wantedNames = nil
        try ChainStore(file: nil).write(chain, name: name, key: key, fleet.kms())
    }
}

extension [AlternativeName] {
    /// The names that none of the wildcards covers. Let's Encrypt refuses an order with both.
    fileprivate var withoutOverlap: [AlternativeName] {
        let wildcards = filter { $0.text.hasPrefix("*") }
        let needed = Set(wildcards + notCovered(by: wildcards))
        return filter(needed.contains)
    }
}

extension StoredSite {
    /// The sentence that says how the site loses one name.
    package func advice(toDrop name: String, _ renewedBy: RenewedBy) -> String {
        let command = "`kmsctl site renew \(mainName.shellWord) --drop \(name.shellWord)`"
        switch renewedBy {
        case .renewer(let record?): return "To drop only that name, run \(command) on the renewer, \(record.host)."
        case .server(let server?): return "To drop only that name, run \(command) on the web server \(server)."
        case .manual: return "To drop only that name, import a certificate without it, with --allow-downgrade."
        default: return "To drop only that name, run \(command) on the machine that renews it."
        }
    }

    /// - Parameter alternative: the sentence that says how to reach the command's goal without a renewer.
    func renewedByServer(_ alternative: String) -> CommandFailure {
        CommandFailure(
            .refused, "the web server \(record?.adoptedBy ?? "that adopted it") renews \(title) by itself",
            remedy:
                "\(alternative) Or hand it over: run `kmsctl renewer setup`, `kmsctl server add` for that server, and there `kmsctl nginx adopt` with the new file."
        )
    }
}
