// SPDX-License-Identifier: Apache-2.0
import CommandSupport
import FoundationEssentials
import KMSAdmin
import KMSChains
import KMSModel
import KMSNginx
import KMSSupport
import OpenSSLCrypto

/// The operator's choices for `kmsctl nginx adopt`.
package struct AdoptionOptions {
    package var sites: [String] = []
    package var email: String?
    package var acmeServer: String?
    package var httpPort: UInt16 = 80
    package var legoOptions: [String] = []
    package var stateDirectory: String = RenewalState.defaultDirectory
    package var usesTimer: Bool = true

    package init() {}
}

/// Decides from local files which sites are adopted, and how they renew. It changes nothing.
struct AdoptionPlan {
    typealias Member = (use: KeySurvey.Use, pair: KeySurvey.Pair)

    struct Item {
        var site: SiteList.Entry
        /// The blocks that have its key. There is at least one.
        var members: [Member] = []
        var clients: [OtherACMEClient] = []
        /// Why it gets no renewal, although the operator asked for it.
        var noRenewal: String?

        var title: String { Output.firstFew(members.map(\.use.title).unique) }
    }

    var items: [Item] = []
    var skipped: [(site: String, failure: CommandFailure)] = []
    /// The sites that need no change.
    private(set) var finished: [String] = []
    private var finishedRenewals: [SiteRenewal] = []
    /// The sites whose key file is missing.
    private var lostFiles: Set<String> = []

    private let nginx: LocalNginx
    private let options: AdoptionOptions
    private let slot: String
    private let challenge: HTTPChallenge
    private let known: [String: SiteList.Entry]
    /// The names of sites and files that exist.
    private var takenNames: Set<String>
    private var suffixes: [String: Int] = [:]
    /// The site of each certificate that kmsctl renews, and of each key with a reference file.
    private var names: [String: String] = [:]
    private var positions: [String: Int] = [:]
    private var certificatesOfKey: [[UInt8]: Set<String>] = [:]
    private var certificatesOfLine: [NginxDirective: Set<String>] = [:]

    init(_ nginx: LocalNginx, _ list: SiteList, slot: String, options: AdoptionOptions) throws {
        (self.nginx, self.options, self.slot, challenge) = (nginx, options, slot, HTTPChallenge(nginx))
        known = Dictionary(list.sites.map { ($0.name, $0) }) { first, _ in first }
        takenNames = Set(known.keys).union(
            ((try? GivenFile.names(inFolder: nginx.directory)) ?? []).map { String($0.prefix { $0 != "." }) })
        for site in list.sites {
            guard site.renewal != nil else {
                if site.slot == slot { names[site.publicKey] = site.name }
                continue
            }
            let current = try? CertificateChain(file: "\(nginx.directory)/\(site.keyFile)")
            for case let certificate? in [site.certificate, current?.fingerprint] { names[certificate] = site.name }
        }
        let configuration = nginx.configuration
        let uses = KeySurvey(nginx).uses
        let chosen = try uses.selected(by: options.sites, what: "TLS server block") { use in
            use.serverNames.isEmpty ? (try? use.pair?.get().chain.names.map(\.text)) ?? [] : use.serverNames
        }
        for use in chosen {
            if case .failure(let failure)? = use.pair { skipped.append((use.title, failure)) }
            if PrivateFile.isMissingOrEmpty(configuration.resolve(use.directive.value)) { lostFiles.insert(use.title) }
            if use.pair == nil { finished.append(use.title) }
        }
        if options.sites.isEmpty { skipUpstreamKeys() }
        let members: [Member] = uses.compactMap { use in (try? use.pair?.get()).map { (use, $0) } }
        for (use, pair) in members {
            certificatesOfLine[use.directive, default: []].insert(pair.chain.fingerprint)
            certificatesOfKey[pair.key.publicKey, default: []].insert(pair.chain.fingerprint)
        }
        let directives = Set(members.flatMap { [$0.use.directive, $0.pair.certificate] })
        let clients = OtherACMEClient.find(near: directives.map { configuration.resolve($0.value) })
        let renewed = clients.values.joined()
        let users = FileUsers(
            configuration, of: renewed.flatMap(\.paths), except: directives,
            ignoring: renewed.map { Path.parent(of: Path.parent(of: $0.file)) })
        let (lines, groups) = (
            Set(chosen.map(\.directive)), Dictionary(grouping: members, by: \.pair.chain.fingerprint)
        )
        for certificate in members.filter({ lines.contains($0.use.directive) }).map(\.pair.chain.fingerprint).unique {
            guard let group = groups[certificate] else { continue }
            do {
                try add(group, chosen: lines, clients: clients[group[0].pair.key.publicKey] ?? [], users)
            } catch {
                skipped.append((group[0].use.title, CommandFailure(error)))
            }
        }
        for index in items.indices { items[index].site.hosts = items[index].site.hosts.unique }
    }

    /// Leaves these sites to the repair, which also reports them.
    mutating func leave(_ hosts: Set<String>) {
        finished.removeAll(where: hosts.contains)
        skipped.removeAll { hosts.contains($0.site) && lostFiles.contains($0.site) }
    }

    /// The error for a run that changes nothing, although no site has the renewal that it asks for.
    var idleRenewalOption: CommandFailure? {
        guard let email = options.email, !finishedRenewals.contains(where: { $0.email == email }) else { return nil }
        return CommandFailure(
            .input, "--acme-email has no effect, because no site gets that renewal",
            remedy: finishedRenewals.isEmpty
                ? "See the reasons above, if any. A site that follows a renewal machine needs no such option."
                : "To change a site's renewal, name it with --site.")
    }

    private mutating func skipUpstreamKeys() {
        for path in NginxConfiguration.upstreamKeyDirectives.flatMap(nginx.configuration.values).map(
            nginx.configuration.resolve
        ).unique where KeyFileKind.isIrreplaceable(path) {
            skipped.append(
                (
                    path,
                    CommandFailure(
                        .input, "no local handshake can verify a key for upstream connections",
                        remedy: "Follow the manual steps in nginx.md.")
                ))
        }
    }

    /// - Parameter group: all blocks with one certificate.
    private mutating func add(
        _ group: [Member], chosen: Set<NginxDirective>, clients: [OtherACMEClient], _ users: FileUsers?
    ) throws {
        let chain = group[0].pair.chain
        let publicKey = try chain.publicKeyInfo.sha256
        let (renewed, referenced) = (
            names[chain.fingerprint].flatMap { known[$0] }, names[publicKey].flatMap { known[$0] }
        )
        let isInKMS = !group.contains { $0.pair.key.content != nil }
        // `kmsctl agent deploy` writes such a file, so another machine renews it.
        if renewed == nil, isInKMS,
            group.contains(where: {
                $0.use.directive.value == $0.pair.certificate.value
                    && Path.parent(of: $0.use.directive.value) != nginx.directory
            })
        {
            return finished += group.map(\.use.title)
        }
        var (renewal, noRenewal): (SiteRenewal?, String?) = (renewed?.renewal, nil)
        do {
            renewal = try self.renewal(for: group, clients.first, current: renewal)
        } catch let failure as CommandFailure where clients.isEmpty {
            noRenewal = failure.sentence
        }
        for client in clients { try checkTakeover(from: client, renews: renewal != nil, users) }
        // A block that kept the old certificate file would not be renewed.
        let members = group.filter { renewal != nil || chosen.contains($0.use.directive) }
        // A site keeps its name when it gains renewal, unless another certificate needs its key reference.
        let isOnlyUser = certificatesOfKey[chain.publicKeyInfo]?.count == 1
        let old = renewal == nil ? referenced : renewed ?? (isOnlyUser ? referenced : nil)
        let isComplete =
            old.map { site in
                !site.isPending && challenge.servers(for: site).allSatisfy(challenge.isIncluded)
            } ?? true
        if isComplete, renewal == old?.renewal, clients.isEmpty,
            !members.contains(where: { $0.pair.key.content != nil })
        {
            if let renewal { finishedRenewals.append(renewal) }
            if let noRenewal { Output.note("\(group[0].use.title) gets no renewal. \(noRenewal)") }
            return finished += members.map(\.use.title)
        }
        let identity = renewal == nil ? publicKey : chain.fingerprint
        let name = names[identity] ?? old?.name ?? newName(for: members[0])
        names[identity] = name
        let index = positions[name] ?? items.count
        if index == items.count {
            positions[name] = index
            items.append(
                Item(
                    site: old
                        ?? SiteList.Entry(name: name, slot: slot, key: referenced?.key ?? name, publicKey: publicKey)))
        }
        items[index].members += members
        if renewal != nil, renewed == nil { items[index].site.certificate = chain.fingerprint }
        items[index].site.hosts +=
            (renewal == nil ? [] : chain.names.map(\.text))
            + members.flatMap { $0.use.serverNames.isEmpty ? [$0.use.title] : $0.use.serverNames }
        items[index].site.disabledFiles = (items[index].site.disabledFiles + clients.map(\.file)).unique
        (items[index].site.renewal, items[index].site.isPending) = (renewal, true)
        (items[index].clients, items[index].noRenewal) = (clients, noRenewal)
    }

    private func renewal(for group: [Member], _ client: OtherACMEClient?, current: SiteRenewal?) throws -> SiteRenewal?
    {
        guard let email = options.email, client?.obstacle == nil else { return current }
        // The options for a new site must not change those of the others.
        if current != nil, options.sites.isEmpty { return current }
        let chain = group[0].pair.chain
        let hosts = chain.names.map(\.text)
        let hasOwnChallenge = try LegoOptions(options.legoOptions).choosesChallenge
        func refusal(_ cause: String, _ remedy: String) -> CommandFailure {
            CommandFailure(.refused, cause, remedy: remedy)
        }
        let isSelfSigned = chain.leaf.subject == chain.leaf.issuer
        guard !hosts.isEmpty, !isSelfSigned || chain.names.overlap(group.flatMap(\.use.serverNames).map { .dns($0) })
        else {
            throw refusal(
                "its certificate has no name, or is self-signed and matches no server_name",
                "Install a certificate from a CA first.")
        }
        guard group.allSatisfy({ certificatesOfLine[$0.use.directive]?.count == 1 }) else {
            throw refusal(
                "it shares an ssl_certificate_key line with another certificate", "Give each server block its own line."
            )
        }
        guard hasOwnChallenge || (client?.usesHTTPChallenge != false && !hosts.contains { $0.hasPrefix("*") }) else {
            throw refusal(
                "its renewal needs another challenge than HTTP",
                "Adopt it with --site NAME and lego's options, such as: -- --dns PROVIDER.")
        }
        let isLetsEncrypt = chain.issuerName.contains("Let's Encrypt") && !chain.issuerName.contains("STAGING")
        let own = current?.server ?? client?.server ?? (isLetsEncrypt ? LegoOptions.letsEncrypt : nil)
        guard let server = options.sites.isEmpty ? own ?? options.acmeServer : options.acmeServer ?? own else {
            throw refusal(
                "the ACME server of its CA \"\(chain.issuerName)\" is unknown",
                "If there is one, specify it with --acme-server.")
        }
        var variables = ProcessInfo.processInfo.environment.filter { SiteRenewal.isSaved(variable: $0.key) }
        variables["LEGO_CA_CERTIFICATES"] = variables["LEGO_CA_CERTIFICATES"]?.split(separator: ":").map {
            Target.absolute(String($0))
        }.joined(separator: ":")
        return SiteRenewal(
            server: server, email: email, httpPort: hasOwnChallenge ? nil : options.httpPort,
            legoOptions: options.legoOptions,
            variables: variables.merging(current?.variables ?? [:]) { new, _ in new },
            stateDirectory: Target.absolute(options.stateDirectory), usesTimer: options.usesTimer)
    }

    private func checkTakeover(from client: OtherACMEClient, renews: Bool, _ users: FileUsers?) throws {
        if let obstacle = client.obstacle { throw obstacle }
        guard renews else {
            throw CommandFailure(
                .refused, "\(client.name) renews it, and would write a certificate for another key",
                remedy: "Add --acme-email ADDRESS, so that kmsctl takes over the renewal.")
        }
        guard let user = client.paths.compactMap({ users?.user(of: $0) }).first else { return }
        throw CommandFailure(
            .refused, "\(user) also uses the files that \(client.name) renews, and they would expire",
            remedy: "Give that service a certificate of its own first.")
    }

    /// A name that every KMS accepts for a key.
    private mutating func newName(for member: Member) -> String {
        // A site that sites.json has lost keeps its file.
        let file = nginx.configuration.resolve(member.pair.certificate.value).realPath
        let stem = String(file.fileName.prefix { $0 != "." })
        if file == nginx.file(stem + ".pem"), known[stem] == nil { return stem }
        let host =
            member.use.serverNames.first { HostName.parse($0) != nil } ?? member.pair.chain.names.first?.text ?? ""
        let words = host.split { !$0.isASCII || !($0.isLetter || $0.isNumber) }
        let base = words.isEmpty ? "site" : String(words.joined(separator: "-").prefix(48))
        while true {
            let count = (suffixes[base] ?? 0) + 1
            suffixes[base] = count
            let name = count == 1 ? base : "\(base)-\(count)"
            if takenNames.insert(name).inserted { return name }
        }
    }
}

extension [UInt8] {
    var sha256: String {
        get throws {
            String(decoding: Hex.encode(try Digest.hash(self, .sha256, in: ToolContext.get())), as: UTF8.self)
        }
    }
}
