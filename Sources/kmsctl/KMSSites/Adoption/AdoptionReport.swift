// SPDX-License-Identifier: Apache-2.0
import CommandSupport
import KMSAdmin
import KMSChains
import KMSFleet
import KMSHealth
import KMSNginx
import KMSServices
import KMSSupport

/// The words of an adoption's plan and result. They are a function of the facts, without any I/O.
struct AdoptionReport {
    /// What the lookups have found for one site.
    struct PlannedSite {
        let item: AdoptionPlan.Item
        let key: String
        let isImported: Bool
        let edits: [String]
        let resumesSessions: Bool
    }

    /// What the new sites will depend on.
    struct Setup {
        /// The change to the module's settings, if there is one.
        var settingsChange: String?
        var endpoint: String
        var serverName: String?
        /// Who else reads the chain files that the handover to a renewer deletes.
        var fileWarnings: [String]
        var loader: LoaderSetup?
        /// The blocks in which a client can select RSA key exchange.
        var rsaKeyExchangeBlocks: Set<Int>
    }

    enum ChainURLChange: Equatable {
        case unchanged, removed
        case new(String)
    }

    struct Preview {
        var sites: [PlannedSite]
        var repairs: SiteReport
        var chainURL: ChainURLChange
        var hasEmail: Bool
        /// Nil without new sites.
        var setup: Setup?
    }

    struct Outcome {
        /// The `server` blocks that a handshake has verified.
        var verified: Set<Int>
        var repairs: [SiteReport.Entry]
        /// The keys whose chains the KMS has refused, with the cause.
        var unstored: [(key: String, failure: CommandFailure)]
        var storesChains: Bool
        /// The result of the renewer's test orders, as a sentence.
        var renewerTests: String
        var syncCommand: String
        var blockingCost: [String] = []
        var services: [ServiceSteps] = []
        /// Nil if the adoption has failed.
        var conclusion: Conclusion?
    }

    /// What follows a successful adoption.
    struct Conclusion {
        /// What has become of the permission to import, if that has changed.
        var revocation: String?
        var serverName: String?
        var replacement: ReplacementAdvice?
        /// The key files that are still on disk.
        var keyFiles: [String]
        /// What a command needs to select this NGINX.
        var nginxOption: String
        /// Whether the server file stays usable, for a skipped site.
        var keepsFile: Bool = false
    }

    let plan: AdoptionPlan
    let renewer: RenewerRecord?

    private var untouched: [SiteReport.Entry] {
        let finished = plan.finished.unique.map {
            SiteReport.Entry(site: $0, state: .unchanged, details: ["It already uses a key reference or an engine."])
        }
        let skipped = plan.skipped.map {
            SiteReport.Entry(
                site: $0.site, state: .skipped, details: [$0.failure.sentence],
                intended: $0.failure.cause == .notApplicable ? true : nil)
        }
        let excepted = plan.excepted.map {
            SiteReport.Entry(site: $0, state: .skipped, details: ["--except leaves it as it is."], intended: true)
        }
        return finished + skipped + excepted
    }

    // MARK: The plan

    func report(of preview: Preview) -> SiteReport {
        var report = SiteReport(
            sites: preview.sites.map(entry) + preview.repairs.sites + untouched, notes: preview.repairs.notes)
        switch preview.chainURL {
        case .unchanged: break
        case .removed: report.notes.append("Sync no longer fetches chains.")
        case .new(let url): report.notes.append("Sync fetches the chains from \(url).")
        }
        if let renewer, preview.hasEmail {
            report.notes.append(
                "The renewer on \(renewer.host) renews this group, so --acme-email and its options are ignored.")
        }
        if let setup = preview.setup { report.notes += notes(on: setup) }
        return report
    }

    private func entry(for site: PlannedSite) -> SiteReport.Entry {
        let item = site.item
        var action = site.isImported ? "Import the key as \"\(site.key)\"." : "Use the key \"\(site.key)\" in the KMS."
        if let followed = item.followed {
            action = "Use the group's key \"\(followed.key)\" and its certificate (\(followed.chain.summary))."
        }
        var details = [action] + site.edits + item.renewal.details + item.renewal.offer.details
        if !site.resumesSessions {
            details.append(
                "Warning: clients cannot resume TLS sessions, so \(SessionResumption.consequence). \(SessionResumption.remedy)"
            )
        }
        if let obstacle = item.renewal.obstacle { details.append("No renewal. \(obstacle.sentence)") }
        return SiteReport.Entry(site: item.title, state: .planned, key: site.key, details: details)
    }

    private func notes(on setup: Setup) -> [String] {
        let identity = setup.serverName.map { "This server is \"\($0)\". " } ?? ""
        var notes = [
            setup.settingsChange ?? "The KMS is \(setup.endpoint).", identity + "Full handshakes will need the KMS.",
        ]
        notes += setup.fileWarnings
        if let loader = setup.loader {
            notes += loader.notes
            if !loader.hasModule { notes.append(BlockingCost.warning) }
        }
        let endangered = plan.items.filter {
            $0.members.contains { setup.rsaKeyExchangeBlocks.contains($0.use.server) }
        }
        // The NGINX module turns RSA key exchange off.
        if !endangered.isEmpty, setup.loader?.hasModule == false {
            notes.append(
                "RSA key exchange fails with a key in the KMS, even for a client that also offers ECDHE. Add :!kRSA to the ssl_ciphers of \(Output.firstFew(endangered.map(\.title)))."
            )
        }
        if !plan.renewed.isEmpty { notes.append("By continuing, you accept the CA's terms of service.") }
        return notes
    }

    // MARK: The result

    func report(of outcome: Outcome) -> SiteReport {
        let adopted = plan.items.map { entry(for: $0, verified: outcome.verified) }
        var report = SiteReport(sites: adopted + outcome.repairs + untouched)
        report.notes = renewalNotes(outcome) + unstoredNotes(outcome) + unrenewedNotes(outcome)
        if let site = plan.items.first?.site {
            let job = plan.renewed.isEmpty ? "deploys new certificates" : "renews and deploys the certificates"
            let runner = site.usesTimer == true ? SyncTimer.name : "Run `\(outcome.syncCommand)` every five minutes. It"
            report.notes.append("\(runner) \(job).")
        }
        report.notes += outcome.blockingCost + outcome.services.flatMap(\.lines)
        if !outcome.services.isEmpty { report.services = outcome.services }
        if let conclusion = outcome.conclusion {
            report.notes += revocationNotes(conclusion) + nextStep(conclusion)
        }
        return report
    }

    private func entry(for item: AdoptionPlan.Item, verified: Set<Int>) -> SiteReport.Entry {
        var details = ["The KMS signed a handshake with the key \"\(item.site.key)\"."]
        if !item.members.contains(where: { verified.contains($0.use.server) }) {
            details = [
                "The key \"\(item.site.key)\" signs and NGINX has loaded it, but no local handshake reaches this site. Test it with a client."
            ]
        }
        if item.site.renewal == nil, !item.renewal.isElsewhere {
            details.append("kmsctl does not renew its certificate.")
        }
        if let advice = item.renewal.unknownClientAdvice { details.append(advice) }
        return SiteReport.Entry(site: item.title, state: .adopted, key: item.site.key, details: details)
    }

    private func renewalNotes(_ outcome: Outcome) -> [String] {
        var notes: [String] = []
        let own = plan.renewed.count
        if own > 0 {
            notes.append("A test renewal succeeded for \(min(own, TestOrders.maxCount)) of \(own) certificates.")
        }
        let byRenewer = plan.byRenewer.count
        if let renewer, byRenewer > 0 {
            notes.append(
                "The renewer on \(renewer.host) renews \(byRenewer) of \(plan.items.count) certificates. \(outcome.renewerTests)"
            )
        }
        let published = plan.followers.count - byRenewer
        if published > 0 { notes.append("Another server publishes \(published) of \(plan.items.count) certificates.") }
        return notes
    }

    private func unstoredNotes(_ outcome: Outcome) -> [String] {
        guard let failure = outcome.unstored.first?.failure else { return [] }
        let keys = Output.firstFew(outcome.unstored.map(\.key))
        var notes = ["Other servers cannot follow \(keys), because no chain was stored: \(failure.message)."]
        if let remedy = failure.remedy { notes.append("  " + remedy) }
        return notes
    }

    private func unrenewedNotes(_ outcome: Outcome) -> [String] {
        guard plan.renewed.count + plan.followers.count < plan.items.count else { return [] }
        let step =
            outcome.storesChains
            ? "run `kmsctl cert import --site NAME --file FILE` as the administrator" : "overwrite its original file"
        var notes = ["To replace a certificate that kmsctl does not renew, \(step)."]
        let unrenewed = plan.items.first { item in
            let needsKeyOption = item.site.hadEngineKey || outcome.unstored.contains { $0.key == item.site.key }
            return needsKeyOption && !item.site.isRenewedByGroup
        }
        if let key = unrenewed?.site.key, renewer != nil {
            notes.append(
                "To let the renewer take over, run `kmsctl site add NAME --key \(key.shellWord) --challenge http`.")
        }
        return notes
    }

    private func revocationNotes(_ conclusion: Conclusion) -> [String] {
        if conclusion.keepsFile {
            return [
                "The server file can still import the skipped keys. If none is wanted, repeat this command with --allow-skipped, which ends that."
            ]
        }
        guard let revocation = conclusion.revocation else { return [] }
        let hasLeftSites = !plan.skipped.isEmpty || !plan.excepted.isEmpty
        guard hasLeftSites, let server = conclusion.serverName else { return [revocation] }
        return [revocation, "  To adopt a skipped site, first repeat `kmsctl server add \(server.shellWord)`."]
    }

    private func nextStep(_ conclusion: Conclusion) -> [String] {
        let replacement = conclusion.replacement?.lines(nginxOption: conclusion.nginxOption) ?? []
        guard !conclusion.keyFiles.isEmpty else { return replacement }
        let fact = "The key files are still on disk: \(Output.firstFew(conclusion.keyFiles))."
        let deletion = "`kmsctl nginx delete-key-files\(conclusion.nginxOption)`"
        if replacement.isEmpty, !plan.items.isEmpty { return [fact, "Next, run \(deletion)."] }
        return ["\(fact) --undo returns to them until you run \(deletion)."] + replacement
    }
}
