// SPDX-License-Identifier: Apache-2.0
import ArgumentParser
import CommandSupport
import FortanixAPI
import KMSAdmin
import KMSChains
import KMSFleet
import KMSModel
import KMSRenewal
import KMSServing
import KMSSites
import KMSSupport
import OpenSSLCrypto

struct SiteAdd: ParsableCommand {
    static var configuration: CommandConfiguration {
        CommandConfiguration(
            commandName: "add", abstract: "Generate a site's key in the KMS, and get its certificate.",
            discussion: """
                Run it as root on the group's renewer, or on a server that renews by itself. Elsewhere it waits for the renewer. \
                If the first name belongs to a site, the others are added to it. For example:

                  kmsctl site add shop.example.com www.shop.example.com

                With a CA from `kmsctl ca create`, run it on the renewer. If the group has none, this machine becomes it:

                  kmsctl site add db.internal --issuer internal
                """)
    }

    struct Name {
        let typed: String
        let parsed: AlternativeName

        init(_ text: String) throws {
            guard !text.contains(",") else { throw ValidationError("Separate the names with spaces.") }
            (typed, parsed) = (text, try DomainOptions.parse(text))
        }
    }

    enum Challenge: String, WordArgument { case http, dns }

    @Argument(help: ArgumentHelp("DNS names, wildcards or IP addresses.", valueName: "name"), transform: Name.init)
    var given: [Name]
    @Option(help: ArgumentHelp("Group of the web servers. Default: the only one with a renewer.", valueName: "name"))
    var group: String?
    @Option(
        help: ArgumentHelp(
            "Name of the key and of its file. Default: the first name, as in www-example-com.", valueName: "name"))
    var key: String?
    @Option(
        help: ArgumentHelp(
            "Type of the key. Default: \(TLSKeyType.defaultEC.rawValue). With --key, a site gets a second key of another type.",
            valueName: "type")
    )
    var keyType: TLSKeyType?
    @Option(help: "ACME challenge. Default: dns for a wildcard or if the renewer has a DNS provider, and else http.")
    var challenge: Challenge?
    @Option(help: ArgumentHelp("ACME directory of this site. Default: the renewer's.", valueName: "url"))
    var acmeServer: String?
    @Option(help: ArgumentHelp("ACME profile of its next certificates. An empty name removes it.", valueName: "name"))
    var profile: String?
    @Option(help: ArgumentHelp("Issue with this CA in the KMS, instead of by ACME.", valueName: "ca"))
    var issuer: String?
    @Option(help: ArgumentHelp("With such a CA: the lifetime of each certificate. Default: 7d.", valueName: "duration"))
    var lifetime: DurationOption?
    @Flag(help: "With such a CA: certify a TLS client, instead of a server. The first name is its common name.")
    var client: Bool = false
    @Option(help: ArgumentHelp("With --client: another common name, such as jane@example.com.", valueName: "text"))
    var commonName: String?
    @OptionGroup var downgrade: DowngradeOption
    @OptionGroup var order: SiteOrderOptions
    @OptionGroup var nginx: NginxOption
    @OptionGroup var options: ConnectionOptions

    private struct Result: Encodable {
        let key: String
        let names: [String]
        let file: String
        let serial: String?
        let not_after: String?
        let csr: String?
    }

    private var names: [AlternativeName] { given.map(\.parsed) }

    /// PostgreSQL's users, unlike DNS names, can differ in case.
    private var chosenCommonName: String? {
        guard commonName == nil, client, let first = given.first else { return commonName }
        return first.typed != first.parsed.text && first.typed.lowercased() == first.parsed.text ? first.typed : nil
    }

    func validate() throws {
        try ACMEArguments.validate(email: nil, server: acmeServer, lego: [], own: [])
        if order.csr != nil, challenge != nil || acmeServer != nil || profile != nil {
            throw ValidationError("--csr is for a CA without ACME, so omit --challenge, --profile and --acme-server.")
        }
        if issuer != nil, order.csr != nil || challenge != nil || acmeServer != nil || profile != nil {
            throw ValidationError("With --issuer, omit --csr, --challenge, --profile and --acme-server.")
        }
        guard client || commonName == nil else { throw ValidationError("--common-name needs --client.") }
        if client, let text = commonName ?? names.first?.text,
            !(1...64).contains(text.unicodeScalars.count) || Output.printable(text) != text
        {
            throw ValidationError("A client's common name has 1 to 64 printable characters. Specify --common-name.")
        }
        if let seconds = lifetime?.seconds {
            guard Grant.lifetimes.contains(seconds) else {
                throw ValidationError("--lifetime must be from 1m to 824d.")
            }
            guard seconds >= Grant.minTimedLifetime || order.force else {
                throw ValidationError(
                    "The timers run every five minutes, so --lifetime must be at least 3h. If you have made them faster, add --force."
                )
            }
        }
        if let key, HostName.keyName(for: key) != key {
            throw ValidationError("--key takes up to 48 lowercase letters, digits and single hyphens, as in shop-2.")
        }
    }

    func run() throws {
        // These options are a renewer's, and can hand a site over to it.
        let isForRenewer = group != nil || order.csr != nil || challenge != nil || acmeServer != nil || profile != nil
        guard !isForRenewer, issuer == nil, lifetime == nil, !client, let first = names.first?.text,
            let own = try SelfRenewal(of: key ?? first, nginxConf: nginx.nginxConf, options)
        else { return try FleetAccess.changing(add) }
        if own.renewsSite {
            guard keyType == nil else { throw ValidationError("For a second key of another type, add --key NAME.") }
            let outcomes = try own.add(names, allowsDowngrade: downgrade.allowDowngrade)
            try SyncReport.fail(outcomes, asJSON: options.json)
            for outcome in outcomes {
                let chain = try CertificateChain(file: outcome.site.certificateFile)
                var done = SiteAddition.Result(
                    key: outcome.site.key ?? "", chain: chain, isChanged: outcome.completed != nil)
                done.isServedHere = outcome.status.observation.hasSigned
                try show(done, file: outcome.site.certificateFile)
            }
        } else if try own.takesNewSites() {
            let name = key ?? HostName.keyName(for: first)
            let (chain, file) = try own.create(names.unique, key: name, (keyType ?? .defaultEC).checked().material)
            try show(SiteAddition.Result(key: name, chain: chain, isChanged: true), file: file)
        } else {
            try FleetAccess.changing(add)
        }
    }

    private func add() throws {
        try order.checkPlace()
        var settings: SiteAddition.Options = SiteAddition.Options()
        settings.names = names.unique
        settings.group = group
        settings.key = key
        settings.keyType = try keyType?.checked()
        settings.profile = profile
        settings.source = order.csr == nil ? challenge.map { $0 == .dns ? .dns : .http } : .csr
        settings.acmeServer = acmeServer
        settings.grant.authority = issuer
        settings.grant.lifetime = lifetime?.seconds
        settings.grant.isForClient = client
        settings.grant.commonName = chosenCommonName
        func access() throws -> FleetAccess {
            try FleetAccess(
                for: .change, options, state: order.directory.state, site: key ?? names.first?.text ?? "", group: group)
        }
        var fleet = try access()
        if try SiteAddition(settings, fleet).setUpRenewer(state: order.directory.state) { fleet = try access() }
        var wait: SiteWait = order.siteWait
        wait.allowsDowngrade = downgrade.allowDowngrade
        let done: SiteAddition.Result = try SiteAddition(settings, fleet).run(wait)
        if let chains = try fleet.kms().chainFolder?.path, done.isChanged {
            Output.note("this KMS stores no certificates. Publish \(chains) for the servers: see self-renewal.md")
        }
        try show(done, file: "/etc/nginx/kms/\(done.key).pem")
    }

    private static func usage(of done: SiteAddition.Result, file: String) -> [String] {
        let sync = "The next sync on each server writes that file and reloads NGINX. `kmsctl nginx sync` does it now."
        guard done.chain.isOnlyForClients else {
            return [
                "Use these lines in its server block:", "  ssl_certificate     \(file);",
                "  ssl_certificate_key \(file);", sync,
            ]
        }
        return [
            "For NGINX's upstream connections, use these lines:", "  proxy_ssl_certificate     \(file);",
            "  proxy_ssl_certificate_key \(file);", sync,
            "For another client, run this on its machine: kmsctl service add NAME --site \(done.key.shellWord) --user USER",
        ]
    }

    private func show(_ done: SiteAddition.Result, file: String) throws {
        let chain: CertificateChain? = done.chain.isPlaceholder ? nil : done.chain
        let state: String = done.isChanged ? "has" : "already has"
        var lines: [String] =
            try done.request.map { try order.write($0, forKey: done.key) }
            ?? ["\(done.chain.names.text) \(state) a certificate: \(done.chain.summary)."]
        lines += done.isServedHere ? [LocalSync.summary(isServedHere: true)] : Self.usage(of: done, file: file)
        let result: Result = Result(
            key: done.key, names: done.chain.siteNames, file: file, serial: chain?.serial,
            not_after: chain.map { Timestamp(seconds: $0.expiry).rfc3339 }, csr: done.request == nil ? nil : order.csr)
        try Output.show(result, changed: done.isChanged, asJSON: options.json) { lines.printableText }
    }
}
