// SPDX-License-Identifier: Apache-2.0
import CommandSupport
import FoundationEssentials
import KMSAdmin
import KMSChains
import KMSFleet
import KMSNginx
import KMSRenewal
import KMSServices
import KMSServing
import OpenSSLCrypto

/// What renews one certificate after its adoption, and what that replaces.
struct RenewalPlan {
    var renewal: SiteRenewal?
    /// What is stored with its chain; nil if it is unclear who renews it.
    var record: SiteRecord?
    /// The clients that stop renewing it.
    var clients: [OtherACMEClient] = []
    /// Whether another ACME client goes on writing certificates to its original file.
    var staysWithOtherClient: Bool = false
    var account: ACMEAccount?
    /// Why it gets no renewal, although the operator asked for it.
    var obstacle: CommandFailure?
    /// Sentences for the plan.
    var details: [String] = []
    /// What to do about a program that kmsctl does not know, and that may go on renewing it.
    var unknownClientAdvice: String?
    var offer: ServiceOffer = ServiceOffer()

    /// Where another server publishes its chain, and what is there now.
    var chainURL: String?
    var published: StoredSite?

    var isByRenewer: Bool { record?.renewal == .renewer }
    /// Whether another machine obtains its certificates.
    var isElsewhere: Bool { isByRenewer || chainURL != nil }
}

/// Decides how each certificate is renewed. It refuses a site that would lose something without the operator's consent.
struct RenewalPlanner {
    let options: AdoptionOptions
    let challenge: HTTPChallenge
    let stored: StoredSites
    private let neighbors: Neighbors
    private let configuration: NginxConfiguration

    /// - Parameter adopted: those of the groups that the options select.
    init(
        _ nginx: LocalNginx, _ groups: [CertificateGroup], adopted: [CertificateGroup], _ stored: StoredSites,
        options: AdoptionOptions
    ) {
        self.options = options
        self.stored = stored
        challenge = HTTPChallenge(nginx)
        configuration = nginx.configuration
        neighbors = Neighbors(nginx, groups, adopted: adopted)
    }

    /// - Parameter entry: that of an earlier adoption.
    func plan(for group: CertificateGroup, entry: SiteList.Entry?, _ published: PublishedChains.Finding) throws
        -> RenewalPlan
    {
        let current = entry?.renewal
        let found = neighbors.clients(of: group)
        var plan = RenewalPlan(renewal: current, offer: neighbors.offer(for: group))
        if case .missing(let failure) = published { plan.obstacle = failure }
        if case .found(let url, let site) = published {
            plan.chainURL = url
            plan.published = site
            plan.details.append("Follow the chain at \(url).")
            try takeOver(group, from: found, &plan)
            return plan
        }
        do {
            if entry?.isRenewedByGroup == true, stored.renewer != nil {
                plan.record = entry?.record
            } else {
                try chooseRenewal(for: group, found, &plan)
            }
        } catch {
            plan.obstacle = CommandFailure(error)
        }
        if let renewer = stored.renewer, let record = plan.record {
            plan.details += details(of: record, group, at: renewer)
        } else if let renewal = plan.renewal {
            plan.record = renewal.record
            plan.details.append("Renew \(group.chain.names.text) at \(renewal.server).")
        } else {
            try checkWithoutRenewal(group, found.first, &plan)
            // That client goes on serving the other programs too.
            if plan.staysWithOtherClient { plan.offer = ServiceOffer() }
            if group.hasKeyFile, case let users = plan.offer.otherUsers, !users.isEmpty {
                plan.details.append(
                    "Warning: \(FileUsers.clause(users)) its files, which get no certificate that you import into the KMS."
                )
            }
            // Another server may renew a certificate that was adopted before.
            if group.needsReference || !group.chain.seemsToRenewAutomatically { plan.record = SiteRecord(.manual) }
            return plan
        }
        if usesStaplingFile(group) {
            plan.details.append(
                "Warning: ssl_stapling_file would send the old certificate's OCSP response with each new one. \(StaplingFile.remedy)"
            )
        }
        var losses: [String] = []
        let answersAllChallenges = plan.record?.usesHTTPChallenge == true && entry?.isRenewedByGroup != true
        if answersAllChallenges, let port = stored.renewer?.httpPort {
            plan.details.append("HTTP challenges for these names no longer reach a webroot or a proxied ACME client.")
            losses = neighbors.losses(byChallengesFor: group, port: port)
        }
        if found.isEmpty, current == nil, group.hasKeyFile || !plan.isByRenewer, group.chain.seemsToRenewAutomatically {
            let users = plan.offer.otherUsers
            let advice = Self.unknownClientAdvice(users: users)
            plan.unknownClientAdvice = advice
            plan.details.append(advice)
            if answersAllChallenges {
                losses += users.map { "new certificates for \($0), unless their client uses DNS challenges" }
            }
        }
        try takeOver(group, from: found, losses: losses, &plan)
        return plan
    }

    private func chooseRenewal(for group: CertificateGroup, _ found: [OtherACMEClient], _ plan: inout RenewalPlan)
        throws
    {
        let current = plan.renewal
        if let renewer = stored.renewer {
            guard needsRenewer(group, found.first, current: current) else { return }
            if let obstacle = found.compactMap(\.obstacle).first { throw obstacle }
            var planned = plan
            planned.record = try record(for: group, found.first, current: current, at: renewer)
            planned.renewal = nil
            guard stored.canAdd || stored.site(for: group) != nil else {
                // A new server file would not help against these.
                try takeOver(group, from: found, &planned)
                throw CommandFailure(
                    .refused, "this credential cannot store its chain for the renewer",
                    remedy: "Specify a new file from `kmsctl server add`.")
            }
            plan = planned
        } else if let email = options.email, current == nil || !options.sites.isEmpty {
            // The options for a new site must not change those of the others.
            if let obstacle = found.compactMap(\.obstacle).first { throw obstacle }
            plan.renewal = try renewal(for: group, email: email, found.first, current: current)
        }
    }

    private static func unknownClientAdvice(users: [String]) -> String {
        let finding = "kmsctl found no ACME client for it, but one probably renews it."
        guard !users.isEmpty else { return finding + " Remove the site from that client, and check its hooks." }
        return finding + " Keep that client, because \(FileUsers.clause(users)) its files."
    }

    private func usesStaplingFile(_ group: CertificateGroup) -> Bool {
        group.members.contains { StaplingFile(of: $0.use.block, in: configuration) != nil }
    }

    /// The program that renews such a site would write a certificate for another key, which NGINX then does not serve.
    private func checkWithoutRenewal(_ group: CertificateGroup, _ client: OtherACMEClient?, _ plan: inout RenewalPlan)
        throws
    {
        guard group.hasKeyFile, client != nil || group.chain.seemsToRenewAutomatically else { return }
        let cause =
            client.map {
                $0.isAutomatic ? "\($0.name) renews it" : "\($0.name) renews it on request (autorenew = False)"
            }
            ?? "its certificate is short-lived or from an ACME CA, so a program probably renews it"
        guard !options.acceptsNoRenewal else {
            plan.staysWithOtherClient = true
            return plan.details.append("Sync deploys a renewed certificate only if it is for the same key.")
        }
        let alternative = "If its renewals keep the key, add --no-renewal."
        if var obstacle = plan.obstacle ?? client?.obstacle {
            obstacle.remedy = [obstacle.remedy, alternative].compactMap(\.self).joined(separator: " ")
            throw obstacle
        }
        var remedy = "Add --acme-email ADDRESS, so that this server takes over the renewal."
        if stored.storesChains {
            remedy =
                "As the administrator, run `kmsctl renewer setup --group GROUP --acme-email ADDRESS`, and adopt again. If that machine cannot reach the CA, see self-renewal.md."
        }
        throw CommandFailure(
            .refused, "\(cause), and would write a certificate for another key", remedy: "\(remedy) \(alternative)")
    }

    // MARK: The renewal

    private func renewal(for group: CertificateGroup, email: String, _ client: OtherACMEClient?, current: SiteRenewal?)
        throws -> SiteRenewal
    {
        let hasOwnChallenge = try LegoOptions(options.legoOptions).choosesChallenge
        try checkRenewable(group)
        guard hasOwnChallenge || !needsOtherChallenge(group, client) else {
            throw CommandFailure(
                .refused, "its renewal needs another challenge than HTTP",
                remedy: "Adopt it with --site NAME and lego's options, such as: -- --dns PROVIDER.")
        }
        let server = try acmeServer(of: group, client, current: current)
        var inherited = (server == current?.server ? current?.inherited : nil) ?? SiteRenewal.Inherited()
        inherited.webroot = current?.inherited?.webroot
        var port = options.httpPort
        switch client?.challenge {
        case .webroot(let path)?: inherited.webroot = path
        case .http(let own?)? where port == 80 && !challenge.listens(on: port): port = own
        default: break
        }
        if hasOwnChallenge { inherited.webroot = nil }
        let variables: [String: String] = ACMESettings.variablesToSave()
        var renewal = SiteRenewal(
            server: server, email: email, httpPort: hasOwnChallenge || inherited.webroot != nil ? nil : port,
            legoOptions: options.legoOptions, variables: variables.merging(current?.variables ?? [:]) { new, _ in new },
            stateDirectory: Target.absolute(options.stateDirectory), usesTimer: options.usesTimer)
        renewal.inherited = inherited == SiteRenewal.Inherited() ? nil : inherited
        return renewal
    }

    func acmeServer(of group: CertificateGroup, _ client: OtherACMEClient?, current: SiteRenewal?) throws -> String {
        let issuer = group.chain.issuerName
        let isLetsEncrypt = issuer.contains("Let's Encrypt") && !issuer.contains("STAGING")
        let own = current?.server ?? client?.server ?? (isLetsEncrypt ? LegoOptions.letsEncrypt : nil)
        guard let server = options.sites.isEmpty ? own ?? options.acmeServer : options.acmeServer ?? own else {
            throw CommandFailure(
                .refused, "the ACME server of its CA \"\(issuer)\" is unknown",
                remedy: "If there is one, specify it with --acme-server.")
        }
        return server
    }

    func needsOtherChallenge(_ group: CertificateGroup, _ client: OtherACMEClient?) -> Bool {
        if case .other? = client?.challenge { return true }
        return group.chain.names.contains { $0.text.hasPrefix("*") }
    }

    func checkRenewable(_ group: CertificateGroup) throws {
        func refusal(_ cause: String, _ remedy: String) -> CommandFailure {
            CommandFailure(.refused, cause, remedy: remedy)
        }
        let names = group.chain.names
        guard !names.isEmpty, !group.chain.isSelfSigned || names.overlap(group.serverNames.map { .dns($0) }) else {
            throw refusal(
                "its certificate has no name, or is self-signed and matches no server_name",
                "Install a certificate from a CA first.")
        }
        guard !group.sharesKeyLine else {
            throw refusal(
                "it shares an ssl_certificate_key line with another certificate", "Give each server block its own line."
            )
        }
    }

    // MARK: The takeover

    private func takeOver(
        _ group: CertificateGroup, from clients: [OtherACMEClient], losses known: [String] = [],
        _ plan: inout RenewalPlan
    ) throws {
        var losses = known
        for client in clients {
            if let obstacle = client.obstacle { throw obstacle }
            plan.details += try neighbors.checkJobs(of: client)
            plan.details.append("Take over from \(client.name): rename \(client.file).")
            if plan.renewal != nil, client.server == plan.renewal?.server { losses += inherit(from: client, &plan) }
            losses += client.unsupportedSettings.map { "the setting \($0)" }
            if client.keepsKey, mayReplaceKey(of: group, plan) {
                losses.append(
                    "the setting reuse_key of \(client.file), unless the renewer keeps imported keys (for only this site, accept the loss, and then run `kmsctl renewer setup --site NAME --imported-keys keep`)"
                )
            }
            for hook in client.hooks {
                if hook.onlyControls(plan.offer.reloadedUnits) {
                    let programs = ["NGINX"] + plan.offer.services.map(\.program)
                    plan.details.append(
                        "Sync reloads \(programs.joined(separator: ", ")) in place of the hook \(hook.description).")
                } else {
                    losses.append("the hook \(hook.description)")
                }
            }
            losses += plan.offer.otherUsers.map {
                "new certificates for \($0), which appears to use its files"
            }
        }
        if let webroot = plan.renewal?.inherited?.webroot { plan.details.append("Keep the webroot \(webroot).") }
        plan.clients = clients
        plan.details += losses.unique.map { "Lose \($0)." }
        guard !losses.isEmpty, !options.acceptsLoss else { return }
        var remedy = "If nothing needs this, add --accept-loss."
        if !plan.offer.otherUsers.isEmpty
            || clients.flatMap(\.hooks).contains(where: { !$0.onlyControls(plan.offer.reloadedUnits) })
        {
            let way =
                "For a program that kmsctl does not move, add --accept-loss, and then run `kmsctl service add` at once."
            remedy = (plan.offer.details + [way, remedy]).joined(separator: " ")
        }
        throw CommandFailure(
            .refused,
            "a takeover from \(clients.first?.name ?? "its ACME client") would lose \(losses.unique.joined(separator: "; "))",
            remedy: remedy)
    }

    /// Only a renewer replaces a key by itself. Another machine can also have a different key already.
    private func mayReplaceKey(of group: CertificateGroup, _ plan: RenewalPlan) -> Bool {
        let site = plan.published ?? stored.site(for: group)
        if let site, site.chain.publicKeyInfo != group.chain.publicKeyInfo { return true }
        guard plan.isByRenewer, let renewer = stored.renewer else { return false }
        return renewer.keyPolicy.choice(forKey: site?.key ?? "") != .keep
    }

    private var legoSupportsProfiles: Bool {
        (try? ACMESettings(options: LegoOptions([]), stateDirectory: options.stateDirectory))?.lego.supportsProfiles()
            == true
    }

    /// Carries over what belongs to the client's CA, and returns what it could not.
    private func inherit(from client: OtherACMEClient, _ plan: inout RenewalPlan) -> [String] {
        var losses: [String] = []
        var inherited = plan.renewal?.inherited ?? SiteRenewal.Inherited()
        if let file = client.accountKeyFile {
            do {
                plan.account = try ACMEAccount(keyFile: file)
                inherited.account = plan.account?.id
                plan.details.append("Keep its ACME account.")
            } catch {
                losses.append("its ACME account (\(CommandFailure(error).message))")
            }
        }
        inherited.preferences = client.preferences
        if client.keepsKey { inherited.preferences.pinsKey = true }
        if let profile = client.preferences.profile, !legoSupportsProfiles {
            inherited.preferences.profile = nil
            losses.append("the profile \"\(profile)\", which needs a newer lego")
        }
        plan.details += inherited.preferences.details
        plan.renewal?.inherited = inherited == SiteRenewal.Inherited() ? nil : inherited
        return losses
    }
}
