// SPDX-License-Identifier: Apache-2.0
import CommandSupport
import FortanixAPI
import KMSAdmin
import KMSChains
import KMSFleet
import KMSModel
import KMSNginx
import KMSRenewal
import KMSServing
import KMSSupport
import OpenSSLCrypto

/// Decides from local files and published chains which sites are adopted, and how they renew. It changes nothing.
struct AdoptionPlan {
    struct Item {
        var site: SiteList.Entry
        /// Whether one file gets key reference and chain. Otherwise each certificate gets a copy beside the reference.
        let isCombined: Bool
        var renewal: RenewalPlan
        /// The blocks that have its key. There is at least one.
        var members: [CertificateGroup.Member] = []
        /// The stored site whose key and chain replace the local ones.
        var followed: StoredSite?
        /// The key in the KMS, once it has signed.
        var key: Sobject?

        var chain: CertificateChain { followed?.chain ?? members[0].pair.chain }
        /// Whether the KMS can store its chain under the key's name.
        var hasOneCertificate: Bool { members.allSatisfy { $0.pair.chain.leaf.der == members[0].pair.chain.leaf.der } }
        var title: String { Output.firstFew(members.map(\.use.title).unique) }
    }

    var items: [Item] = []
    var skipped: [(site: String, failure: CommandFailure)] = []
    /// The sites that need no change.
    private(set) var finished: [String] = []
    /// The sites that keep their engine's line. The key file is that of their `Site`.
    private var engineSites: [(title: String, keyFile: String)] = []
    private var finishedRenewals: [SiteRenewal] = []
    /// The sites whose key file is missing.
    private var lostFiles: Set<String> = []
    /// The sites that `--except` names.
    private(set) var excepted: [String] = []

    /// The sites that this server renews by itself.
    var renewed: [SiteList.Entry] { items.map(\.site).filter { $0.renewal != nil } }
    var byRenewer: [Item] { items.filter(\.renewal.isByRenewer) }
    /// The sites whose certificates another machine obtains.
    var followers: [Item] { items.filter(\.renewal.isElsewhere) }

    private let nginx: LocalNginx
    private let options: AdoptionOptions
    private let slot: String
    private let challenge: HTTPChallenge
    private let stored: StoredSites
    private let rules: CertificateRules
    private let known: [String: SiteList.Entry]
    /// The names of sites and files that exist.
    private var takenNames: Set<String>
    private var suffixes: [String: Int] = [:]
    /// The sites with a combined file by their certificates, and those without renewal by their adopted key.
    private var byCertificate: [String: SiteList.Entry] = [:]
    private var byKey: [String: SiteList.Entry] = [:]
    /// The name in the KMS of each key, and the item of each key that has a reference file.
    private var keyNames: [String: String] = [:]
    private var referenceItems: [String: Int] = [:]

    init(
        _ nginx: LocalNginx, _ list: SiteList, _ stored: StoredSites, slot: String, options: AdoptionOptions,
        rules: CertificateRules
    ) throws {
        self.stored = stored
        self.rules = rules
        (self.nginx, self.options, self.slot, challenge) = (nginx, options, slot, HTTPChallenge(nginx))
        known = Dictionary(list.sites.map { ($0.name, $0) }) { first, _ in first }
        takenNames = Set(known.keys).union(
            ((try? GivenFile.names(inFolder: nginx.directory)) ?? []).map { String($0.prefix { $0 != "." }) })
        for site in list.sites { index(site) }
        let uses = KeySurvey(nginx, takesEngineKeys: options.takesEngineKeys).uses
        func named(_ names: [String]) throws -> [KeySurvey.Use] {
            try uses.selected(by: names, what: "TLS server block") { $0.names }
        }
        let exceptions = options.exceptions.isEmpty ? [] : Set(try named(options.exceptions).map(\.directive))
        let chosen = try named(options.sites)
        for use in chosen where !exceptions.contains(use.directive) {
            if case .failure(let failure)? = use.pair { skipped.append((use.title, failure)) }
            if EngineKey(use.directive.value) == nil,
                PrivateFile.isMissingOrEmpty(nginx.configuration.resolve(use.directive.value))
            {
                lostFiles.insert(use.title)
            }
            if use.pair == nil {
                let value = use.directive.value
                engineSites.append((use.title, EngineKey(value)?.title ?? nginx.configuration.resolve(value).realPath))
            }
        }
        if options.sites.isEmpty { skipUpstreamKeys() }
        let sets = CertificateGroup.sets(of: uses)
        let published = PublishedChains(list, options: options)
        let chosenLines = Set(chosen.map(\.directive))
        let wantedLines = chosenLines.subtracting(exceptions)
        let adopted = sets.joined().filter { !wantedLines.isDisjoint(with: $0.members.map(\.use.directive)) }
        let planner = RenewalPlanner(nginx, Array(sets.joined()), adopted: adopted, stored, options: options)
        for groups in sets {
            let lines = groups.flatMap(\.members).map(\.use.directive)
            guard !chosenLines.isDisjoint(with: lines) else { continue }
            guard exceptions.isDisjoint(with: lines) else {
                excepted += groups.map(\.title)
                continue
            }
            do {
                if options.sites.isEmpty, sets.count > 1 { try Self.refuseCatchAll(groups) }
                let plans = try groups.map { group in
                    try group.checkClients(rules)
                    let entry = byCertificate[group.chain.fingerprint]
                    let finding = try published.find(group, name: Self.baseName(for: group.members[0]), entry: entry)
                    return (group, try planner.plan(for: group, entry: entry, finding))
                }
                for (group, renewal) in plans { try add(group, renewal) }
            } catch {
                skipped.append((Output.firstFew(groups.map(\.title)), CommandFailure(error)))
            }
        }
        for index in items.indices { items[index].site.hosts = items[index].site.hosts.unique }
    }

    private mutating func index(_ site: SiteList.Entry) {
        if site.renewal == nil, site.slot == slot {
            keyNames[site.publicKey] = site.key
            if byKey[site.publicKey]?.hasCombinedFile != false { byKey[site.publicKey] = site }
        }
        guard site.hasCombinedFile, site.renewal != nil || site.slot == slot else { return }
        let current = try? CertificateChain(file: nginx.file(site.keyFile))
        for case let certificate? in [site.certificate, current?.fingerprint] { byCertificate[certificate] = site }
    }

    /// Leaves these sites to the repair, which also reports them.
    mutating func leave(_ hosts: Set<String>, keyFiles: Set<String>) {
        finished += engineSites.filter { !keyFiles.contains($0.keyFile) }.map(\.title)
        finished.removeAll(where: hosts.contains)
        skipped.removeAll { hosts.contains($0.site) && lostFiles.contains($0.site) }
    }

    /// The error for a run that changes nothing, although no site has the renewal that it asks for.
    var idleRenewalOption: CommandFailure? {
        guard stored.renewer == nil, let email = options.email, !finishedRenewals.contains(where: { $0.email == email })
        else { return nil }
        var remedy = "See the reasons above, if any. A site that follows a renewal machine needs no such option."
        if !finishedRenewals.isEmpty { remedy = "To change a site's renewal, name it with --site." }
        if !engineSites.isEmpty { remedy = "A site with an engine URI also needs --engine-keys." }
        return CommandFailure(.input, "--acme-email has no effect, because no site gets that renewal", remedy: remedy)
    }

    private mutating func skipUpstreamKeys() {
        for path in NginxConfiguration.upstreamKeyDirectives.flatMap(nginx.configuration.values).map(
            nginx.configuration.resolve
        ).unique where KeyFileKind.isIrreplaceable(path) {
            skipped.append(
                (
                    path,
                    CommandFailure(
                        .input, "no local handshake can verify a key for upstream connections", cause: .notApplicable,
                        remedy: "Follow manual-setup.md.")
                ))
        }
    }

    /// Such a key protects nothing, and each scanner's handshake would cost a signature.
    private static func refuseCatchAll(_ groups: [CertificateGroup]) throws {
        guard groups.allSatisfy({ $0.hasKeyFile && $0.chain.isSelfSigned && $0.serverNames.isEmpty }) else { return }
        throw CommandFailure(
            .refused, "its certificate is self-signed and its block has no host name, so its key needs no protection",
            cause: .notApplicable,
            remedy: "To adopt it anyway, add --site \(groups[0].title.shellWord).")
    }

    /// The entry of an earlier adoption that continues with this certificate.
    private func entry(of group: CertificateGroup, publicKey: String, isRenewed: Bool) -> SiteList.Entry? {
        if let entry = byCertificate[group.chain.fingerprint] { return entry }
        guard let entry = byKey[publicKey] else { return nil }
        // A site keeps its name when it gains renewal, unless another certificate needs its key reference.
        guard entry.hasCombinedFile else { return isRenewed && group.sharesKey ? nil : entry }
        let isSameSite = !Set(entry.hosts).isDisjoint(with: group.members.map(\.use.title))
        return isSameSite && !group.sharesKey ? entry : nil
    }

    private mutating func add(_ group: CertificateGroup, _ plan: RenewalPlan) throws {
        let publicKey = try group.chain.publicKeyInfo.sha256
        let old = entry(of: group, publicKey: publicKey, isRenewed: plan.renewal != nil)
        let needsCertificateLine =
            group.members.contains { use, pair in
                // `kmsctl agent deploy` writes one file for both lines.
                (old != nil || use.directive.value == pair.certificate.value) && !nginx.owns(pair.certificate.value)
            }
        let isComplete =
            old.map { !$0.isPending && challenge.servers(for: $0).allSatisfy(challenge.isIncluded) } ?? true
        let storedSite = plan.published ?? stored.site(for: group)
        // A site without an entry needs none to follow its stored chain.
        let changesRenewer = old != nil && plan.isByRenewer && old?.isRenewedByGroup != true
        let keepsRenewal =
            plan.renewal == old?.renewal && plan.chainURL == old?.chainURL && plan.clients.isEmpty && !changesRenewer
        if isComplete, !needsCertificateLine, !group.needsReference, keepsRenewal {
            if let renewal = plan.renewal { finishedRenewals.append(renewal) }
            if let obstacle = plan.obstacle { Output.note("\(group.title) gets no renewal. \(obstacle.sentence)") }
            return finished += group.members.map(\.use.title)
        }
        let canCombine = old == nil ? !group.sharesKeyLine : needsCertificateLine && !group.sharesKey
        let isCombined = plan.renewal != nil || plan.isElsewhere || old?.hasCombinedFile == true || canCombine
        let followed = try isCombined && plan.renewal == nil ? storedSite.flatMap { try successor($0, of: group) } : nil
        let index = (isCombined ? nil : referenceItems[publicKey]) ?? items.count
        if index == items.count {
            let name = old?.name ?? newName(for: group.members[0])
            let site =
                old ?? SiteList.Entry(name: name, slot: slot, key: keyNames[publicKey] ?? name, publicKey: publicKey)
            keyNames[publicKey] = site.key
            if !isCombined { referenceItems[publicKey] = index }
            items.append(Item(site: site, isCombined: isCombined, renewal: plan, followed: followed))
        }
        var site = items[index].site
        if let followed { site.key = followed.key }
        if let published = plan.published, published.chain.publicKeyInfo == group.chain.publicKeyInfo {
            site.key = published.key
        }
        site.chainURL = plan.chainURL
        site.record = plan.record
        if isCombined, old?.hasCombinedFile != true { site.certificate = group.chain.fingerprint }
        if plan.renewal != nil || plan.isByRenewer { site.hosts += group.chain.names.map(\.text) }
        site.hosts += group.members.flatMap { $0.use.serverNames.isEmpty ? [$0.use.title] : $0.use.serverNames }
        site.disabledFiles = (site.disabledFiles + plan.clients.map(\.file)).unique
        site.renewal = plan.renewal
        if group.hasEngineKey { site.isFromEngine = true }
        site.isPending = true
        items[index].site = site
        items[index].members += group.members
    }

    /// Returns nil if the local certificate is for the stored key, and is not the older one.
    private func successor(_ site: StoredSite, of group: CertificateGroup) throws -> StoredSite? {
        let local = group.chain
        let hasSameKey = site.chain.publicKeyInfo == local.publicKeyInfo
        guard site.chain.isNewer(than: local) || (!hasSameKey && stored.renewer != nil) else { return nil }
        let replacement = Replacement(of: local, by: site.chain, rules: rules)
        let flaw = site.chain.isPlaceholder ? "it has no certificate yet" : nil
        guard let problem = flaw ?? (replacement.flaw ?? replacement.downgrade)?.message else { return site }
        guard !hasSameKey, stored.renewer != nil else { return nil }
        throw CommandFailure(
            .refused, "the KMS has the site \"\(site.key)\" for its names, which cannot replace it: \(problem)",
            remedy: "Give that site a valid certificate first, or remove it with `kmsctl site remove`.")
    }

    private static func baseName(for member: CertificateGroup.Member) -> String {
        // Sync finds the key of a lost file by the file's name.
        if member.pair.key.isEngineKey, let label = member.pair.key.name { return HostName.keyName(for: label) }
        let host = member.use.serverNames.first { HostName.parse($0) != nil } ?? member.pair.chain.names.first?.text
        return HostName.keyName(for: host ?? "")
    }

    /// A name that every KMS accepts for a key.
    private mutating func newName(for member: CertificateGroup.Member) -> String {
        // A site that sites.json has lost keeps its file.
        let file = nginx.configuration.resolve(member.pair.certificate.value).realPath
        let stem = String(file.fileName.prefix { $0 != "." })
        if file == nginx.file(stem + ".pem"), known[stem] == nil { return stem }
        let base = Self.baseName(for: member)
        while true {
            let count = (suffixes[base] ?? 0) + 1
            suffixes[base] = count
            let name = count == 1 ? base : "\(base)-\(count)"
            if takenNames.insert(name).inserted { return name }
        }
    }
}
