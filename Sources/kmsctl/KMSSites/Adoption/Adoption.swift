// SPDX-License-Identifier: Apache-2.0
import CommandSupport
import FortanixAPI
import FoundationEssentials
import KMSAdmin
import KMSChains
import KMSClient
import KMSFleet
import KMSHealth
import KMSModel
import KMSNginx
import KMSRenewal
import KMSServices
import KMSServing
import KMSSupport

/// One run of `kmsctl nginx adopt`.
///
/// Each file is written before the one that names it, and old and new lines have the same key and certificate. So NGINX
/// starts after any step. A site stays pending in the list until it is verified, and the next run completes it.
package final class Adoption: SiteChange {
    package private(set) var report: SiteReport = SiteReport()
    package var failure: CommandFailure? { siteFailure ?? (hasBegun ? nil : importer.lackOfAccess) }
    package var isEmpty: Bool { plan.items.isEmpty && !repair.hasChanges && chainURL == .unchanged }

    private let nginx: LocalNginx
    private let host: MachineSettings
    private let access: ServerAccess
    private let options: AdoptionOptions
    private let importer: KeyImporter
    private let stored: StoredSites
    private let repair: SiteRepair
    private var list: SiteList
    private var plan: AdoptionPlan
    private let chainURL: AdoptionReport.ChainURLChange
    private var hasBegun: Bool = false
    private var siteFailure: CommandFailure?
    private var loader: LoaderSetup?
    /// The sites that this server has renewed by itself, and gives to the renewer.
    private var handedOver: [InstalledSite] = []
    /// The keys whose chains the KMS has refused, with the cause.
    private var unstored: [(key: String, failure: CommandFailure)] = []

    private var rules: CertificateRules { host.rules }
    private var settings: ModuleSettings? { repair.settings == nil ? access.settings : nil }
    private var blocks: Set<Int> { Set(plan.items.flatMap(\.members).map(\.use.server)) }
    private var newFiles: SiteFiles {
        SiteFiles(nginx, list, stateDirectory: plan.renewed.first?.renewal?.stateDirectory, renewer: stored.renewer)
    }
    /// The offered services, each with its site's chain.
    private var services: [(service: Service, chain: CertificateChain)] {
        plan.items.flatMap { item in
            item.renewal.offer.services.map { offered in
                var service = offered
                (service.stem, service.key, service.slot) = (item.site.name, item.site.key, item.site.slot)
                return (service, item.chain)
            }
        }
    }
    private var wording: AdoptionReport { AdoptionReport(plan: plan, renewer: stored.renewer) }

    /// Makes the plan, and changes nothing.
    ///
    /// - Parameter host: settings without a connection, because `access` has the sessions.
    package init(_ nginx: LocalNginx, _ host: MachineSettings, _ access: ServerAccess, options: AdoptionOptions) throws
    {
        self.nginx = nginx
        self.host = host
        self.access = access
        self.options = options
        (list, chainURL) = try Self.readSites(of: nginx, options)
        (importer, stored) = try Self.readKMS(access, options)
        plan = try AdoptionPlan(nginx, list, stored, slot: access.slot.label, options: options, rules: host.rules)
        repair = try SiteRepair(nginx, host, access, importer, options, besides: plan.items, stored)
        plan.leave(repair.hosts, keyFiles: repair.keyFiles)
        try checkSELinux()
        let sites = try lookUpKeys()
        try checkReadyOrPostpone()
        warnOfUsedServerFile()
        if isEmpty, let idle = plan.idleRenewalOption { throw idle }
        report = wording.report(of: preview(of: sites))
    }

    // MARK: The plan

    private static func readSites(of nginx: LocalNginx, _ options: AdoptionOptions) throws -> (
        SiteList, AdoptionReport.ChainURLChange
    ) {
        var list = try SiteList(nginx)
        let savedURL = list.chainURL
        list.setChainURL(options.chainURL)
        guard list.chainURL != savedURL else { return (list, .unchanged) }
        return (list, list.chainURL.map { .new($0) } ?? .removed)
    }

    private static func readKMS(_ access: ServerAccess, _ options: AdoptionOptions) throws -> (KeyImporter, StoredSites)
    {
        let importer = try KeyImporter(access)
        let stored = try StoredSites(access, objects: importer.inventory)
        importer.hasRenewer = stored.renewer != nil
        let hasACMEAccount = options.email != nil || stored.renewer != nil
        if options.acmeServer != nil, !hasACMEAccount { throw AdoptionOptions.missingEmail }
        return (importer, stored)
    }

    /// kmsctl itself may connect, so only the switched sites would show this failure.
    private func checkSELinux() throws {
        guard options.checksSELinux, SELinux.blocks(nginx.configuration) else { return }
        guard !isEmpty, try !repair.provesConnection() else { return }
        throw CommandFailure(
            .input, "SELinux does not let NGINX connect to the KMS, so nothing was changed",
            remedy:
                "Run `\(SELinux.command)`, and repeat this command. If your own rule allows the connection, add --no-selinux-check."
        )
    }

    private func lookUpKeys() throws -> [AdoptionReport.PlannedSite] {
        var files = newFiles
        var sites: [AdoptionReport.PlannedSite] = []
        try eachItem("looking up keys") { item in
            let (key, isImported) =
                switch try importer.source(of: item) {
                case .existing(let key): (key.name ?? item.site.key, false)
                case .new(let name): (name, true)
                }
            if item.renewal.record != nil, let obstacle = try access.signing.get().obstacle(toStoring: item.chain) {
                guard !item.renewal.isByRenewer else { throw obstacle }
                item.renewal.details.append("Other servers cannot follow this site. \(obstacle.sentence)")
            }
            var copy = item
            let edits = try files.add(&copy, reference: "", rules: rules)
            let resumes = !item.members.contains { SessionResumption.isOff(in: $0.use.block, of: nginx.configuration) }
            sites.append(.init(item: item, key: key, isImported: isImported, edits: edits, resumesSessions: resumes))
        }
        return sites
    }

    /// NGINX may be unable to start before the repair of the other sites. The new sites then wait for the next run.
    private func checkReadyOrPostpone() throws {
        guard !plan.items.isEmpty else { return }
        do {
            loader = try checkReady()
            if repair.rewritesConfiguration { throw CommandFailure(.input, "sync edits the configuration first") }
        } catch let obstacle as CommandFailure where repair.hasChanges {
            let later = CommandFailure(
                obstacle.code, obstacle.message, remedy: "Run this command again after the repair of the other sites.")
            plan.skipped += plan.items.map { ($0.title, later) }
            plan.items = []
            siteFailure = later
        }
    }

    /// Finds what would fail later, before any key is imported.
    private func checkReady() throws -> LoaderSetup {
        let configuration = nginx.configuration
        guard nginx.isRunning else {
            throw CommandFailure(
                .input, "NGINX is not running, so no handshake can verify the change",
                remedy: "Start it. kmsctl finds it by \(configuration.pidFile).")
        }
        let loader = try LoaderSetup(nginx)
        guard !nginx.directory.contains(where: "$*?[".contains) else {
            throw CommandFailure(
                .input, "NGINX would read \(nginx.directory) as a variable or a pattern",
                remedy: "Move the configuration to another directory.")
        }
        try Transaction(nginx.server).test()
        if options.usesTimer, !plan.renewed.isEmpty || !plan.followers.isEmpty {
            try SyncTimer.checkAvailable(with: nginx.option)
        }
        guard let renewal = plan.renewed.first?.renewal else { return loader }
        // lego must be able to test the renewal, too.
        let test = try LegoOptions(renewal.legoOptions).forDryRun
        try host.acmeClient(ACMESettings(options: test, stateDirectory: renewal.stateDirectory)).checkReady()
        return loader
    }

    private func warnOfUsedServerFile() {
        guard let file = access.file, access.settings?.isReplacement == false, !access.hasImportCredential else {
            return
        }
        Output.note(
            "warning: the file of \"\(file.name)\" is used or has expired. Unless this machine replaces that server, give it its own file, or their reports can hide each other"
        )
    }

    private func preview(of sites: [AdoptionReport.PlannedSite]) -> AdoptionReport.Preview {
        var preview = AdoptionReport.Preview(
            sites: [], repairs: SiteReport(sites: repair.entries, notes: repair.notes), chainURL: chainURL,
            hasEmail: options.email != nil)
        guard !plan.items.isEmpty else { return preview }
        preview.sites = sites
        preview.setup = AdoptionReport.Setup(
            settingsChange: settings?.description, endpoint: access.endpoint, serverName: access.file?.name,
            fileWarnings: FileUsers.warnings(about: plan.byRenewer.map { nginx.file($0.site.chainFile) }, nginx),
            loader: loader, rsaKeyExchangeBlocks: SiteHandshakes.acceptingRSAKeyExchange(nginx, blocks: blocks))
        return preview
    }

    // MARK: The change

    package func apply() throws {
        hasBegun = true
        try saveChainURL()
        // The plan's edits need the files as they were read, so the renewer's challenges wait until afterwards.
        let hasEdits = !plan.items.isEmpty
        var repaired = try repair.apply(slot: access.slot.label, coversGroup: !hasEdits)
        (list, _) = try Self.readSites(of: nginx, options)
        let files = try provideKeys()
        var verified: Set<Int> = []
        if !plan.items.isEmpty {
            verified = try switchSites(to: files)
            try finish()
        }
        if hasEdits, repaired.failure != nil { repaired = try repair.syncSites(coversGroup: true) }
        siteFailure = repaired.failure ?? siteFailure
        var outcome = outcome(verified: verified, repairs: repaired.entries)
        // After a failure or a skip, the next attempt may need the permission to import.
        if failure == nil {
            let isFinal = plan.skipped.isEmpty || options.allowsSkips
            outcome.conclusion = conclusion(revocation: isFinal ? try access.retireFile() : nil)
            outcome.conclusion?.keepsFile = !isFinal && access.file != nil
        }
        report = wording.report(of: outcome)
    }

    /// The repair writes files that follow the URL. Without a repair, `install` saves the URL with the new sites.
    private func saveChainURL() throws {
        guard chainURL != .unchanged, repair.hasSites || plan.items.isEmpty else { return }
        try Transaction.run(nginx) { transaction in
            try transaction.makeDirectory(nginx.directory)
            try list.save(nginx, in: transaction)
        }
    }

    /// Imports and tests each site's key. Returns the files with their references.
    private func provideKeys() throws -> SiteFiles {
        var files = newFiles
        try eachItem("importing keys") { try importer.provideKey(for: $0) }
        try importer.checkAccess(to: plan.items)
        try eachItem("testing keys") { item in
            let key = try importer.key(for: item)
            guard let reference = try access.signing.get().view(key).reference() else {
                throw CommandFailure.keyMismatch
            }
            if item.site.files.isEmpty { item.site.key = try importer.name(of: key) }
            item.key = key
            _ = try files.add(&item, reference: reference, rules: rules)
        }
        files.addLine(of: loader)
        return files
    }

    private func switchSites(to files: SiteFiles) throws -> Set<Int> {
        var verified: Set<Int> = []
        do {
            try Transaction.run(nginx) { verified = try install(files, in: $0) }
        } catch var failure as CommandFailure where importer.importCount > 0 {
            let kept = "The imported keys stay in the KMS, and the next run uses them."
            failure.remedy = [failure.remedy, kept].compactMap(\.self).joined(separator: " ")
            throw failure
        }
        return verified
    }

    /// Ends this server's own renewal of the sites that it has handed over, and does sync's part for the group.
    private func finish() throws {
        for site in handedOver {
            try site.renewalState.forget()
            if let file = site.store?.chainFile { _ = try PrivateFile.remove(file) }
        }
        let groupFailure = try repair.sync(files: Set(services.map(\.service.file)), coversGroup: true).failure
        siteFailure = siteFailure ?? groupFailure
    }

    /// Skips the sites for which `body` fails, unless the cause concerns all or the operator has named them.
    /// It also fails if no site is left to do anything for.
    private func eachItem(_ what: String, _ body: (inout AdoptionPlan.Item) throws -> Void) throws {
        let items = plan.items
        plan.items = []
        try Progress.each(items, what) { item in
            var item = item
            do {
                try body(&item)
                plan.items.append(item)
            } catch let failure as CommandFailure where !failure.endsRun && failure.cause != .denied {
                plan.skipped.append((item.title, failure))
            }
        }
        let hasSites = !plan.items.isEmpty || !plan.finished.isEmpty || !plan.excepted.isEmpty || repair.hasSites
        let onlyJoins = repair.joins && plan.skipped.isEmpty
        let hasNothingToDo = !hasSites && !onlyJoins
        let hasSkippedNamedSite = !options.sites.isEmpty && !plan.skipped.isEmpty
        guard hasNothingToDo || hasSkippedNamedSite else { return }
        guard let last = plan.skipped.last else {
            throw CommandFailure(
                .notFound, "\(nginx.path) has no server block with ssl_certificate_key",
                remedy: "Set up TLS with a key file first, or check --nginx-conf.")
        }
        for (site, failure) in plan.skipped.dropLast() { Output.note("cannot adopt \(site). \(failure.sentence)") }
        throw CommandFailure(
            last.failure.code, "cannot adopt \(last.site): \(last.failure.message)", remedy: last.failure.remedy)
    }

    /// Writes the files, reloads, verifies, and only then ends the other client's renewal. This order is the guarantee
    /// against a crash, so it stays in one function.
    ///
    /// - Returns: the `server` blocks that a handshake has verified.
    private func install(_ files: SiteFiles, in transaction: Transaction) throws -> Set<Int> {
        var handshakes = SiteHandshakes(nginx, blocks: blocks)
        let enablesTimer = options.usesTimer && SyncTimer.isAvailable(with: nginx.option)
        for index in plan.items.indices {
            plan.items[index].site.usesTimer = enablesTimer
            if let name = access.file?.name { plan.items[index].site.record?.adoptedBy = name }
        }
        loader?.record(in: &list)
        let names = Set(plan.items.map(\.site.name))
        let groupNames = Set(plan.byRenewer.map(\.site.name))
        handedOver = list.sites.filter { $0.renewal != nil && groupNames.contains($0.name) }.map {
            InstalledSite($0, in: nginx.directory)
        }
        list.sites = list.sites.filter { !names.contains($0.name) } + plan.items.map(\.site)
        list.editedFiles = (list.editedFiles + files.editor.files.map(\.realPath)).unique
        if let settings { list.connection = settings.record(after: list.connection) }
        try transaction.makeDirectory(nginx.directory)
        try list.save(nginx, in: transaction)
        try settings?.install(in: transaction)
        try Progress.each(files.contents.sorted { $0.key < $1.key }, "writing key references") {
            try transaction.write($0.value, to: $0.key)
        }
        if case .failed(let output)? = nginx.program?.test(
            files.pairs, of: nginx.configuration, loading: loader?.libraries ?? [])
        {
            throw CommandFailure(
                .input, "NGINX cannot load the key references: \(output)",
                remedy: OwnProvider.isInstalled
                    ? "Fix this error, and repeat the command." : Distribution.current.providerRemedy)
        }
        if let snippet = files.snippet { try files.challenge.write(snippet, in: transaction) }
        for item in plan.items {
            if let renewal = item.site.renewal { try item.renewal.account?.install(for: renewal, in: transaction) }
        }
        if enablesTimer {
            if !SyncTimer.isEnabled() { transaction.onFailure { try? SyncTimer.disable() } }
            try SyncTimer.enable()
        }
        try loader?.writeFile(in: transaction)
        try files.editor.apply(in: transaction)
        if try !nginx.restartIfOutdated(in: transaction) { try transaction.testAndReload(nginx) }
        try ModuleSettings.checkLoaded(by: nginx)
        try handshakes.verify(nginx)
        try TestOrders.ofThisServer(plan.items, nginx, host, connect: access.signing.get)
        try storeChains()
        for (service, _) in services where !PrivateFile.exists(service.recordFile) { try service.save(in: transaction) }
        for file in (plan.renewed + plan.followers.map(\.site)).flatMap(\.disabledFiles) {
            try transaction.move(file, to: file + OtherACMEClient.disabledSuffix)
        }
        for index in list.sites.indices where names.contains(list.sites[index].name) {
            list.sites[index].isPending = false
        }
        try list.save(nginx, in: transaction)
        return handshakes.verified
    }

    /// A site that is left to the renewer needs its stored chain. The others work without one.
    private func storeChains() throws {
        try Progress.each(plan.items.filter(\.hasOneCertificate), "storing chains") { item in
            guard let record = item.renewal.record, let key = item.key else { return }
            var chain = Replacement(of: nil, by: item.chain, rules: rules).chain
            if item.renewal.staysWithOtherClient { chain.notes.isSnapshot = true }
            // After a theft, these must be revoked too.
            for earlier in item.renewal.clients.flatMap({ $0.earlierCertificates(than: chain, now: rules.now) })
            where !chain.addToHistory(earlier) {
                Output.note(
                    "warning: after a theft of the key of \(item.title), ask the CA to revoke \(earlier.summary)")
            }
            do {
                try stored.add(chain, record: record, to: key)
            } catch let failure as CommandFailure where !item.renewal.isByRenewer {
                unstored.append((item.site.key, failure))
            }
        }
    }

    // MARK: The result

    /// Completes the result with the renewer's test orders, and with the cost of a blocking signature.
    private func outcome(verified: Set<Int>, repairs: [SiteReport.Entry]) -> AdoptionReport.Outcome {
        var renewerTests = ""
        if let renewer = stored.renewer, !plan.byRenewer.isEmpty {
            renewerTests = TestOrders.atRenewer(renewer, keys: plan.byRenewer.map(\.site.key), access.options)
        }
        return AdoptionReport.Outcome(
            verified: verified, repairs: repairs, unstored: unstored, storesChains: stored.storesChains,
            renewerTests: renewerTests, syncCommand: SyncTimer.command(with: nginx.option),
            blockingCost: measureBlocking(),
            services: ServiceSteps.combined(services.map { ServiceSteps($0.service, chain: $0.chain) }))
    }

    /// The cost is reported for new sites, and for a server that has just got its provider.
    private func measureBlocking() -> [String] {
        if let site = plan.items.first?.site {
            return loader?.hasModule == false ? BlockingCost.notes(forKey: site.key, access.signing) : []
        }
        guard repair.startsBlocking, let key = repair.firstKey else { return [] }
        return BlockingCost.notes(forKey: key, access.signing)
    }

    private func conclusion(revocation: String?) -> AdoptionReport.Conclusion {
        let replacement = ReplacementAdvice(
            for: plan.items, hasRenewer: stored.renewer != nil, rotatesKeys: access.slot.remedies.offersRotation,
            unstored: Set(unstored.map(\.key)), today: .now)
        let keyFiles = list.sites.flatMap(\.edits).filter { $0.digest != nil }.map(\.source).unique
        return AdoptionReport.Conclusion(
            revocation: revocation, serverName: access.file?.name, replacement: replacement,
            keyFiles: keyFiles.filter(PrivateFile.exists), nginxOption: nginx.option)
    }
}
