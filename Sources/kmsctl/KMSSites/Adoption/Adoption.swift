// SPDX-License-Identifier: Apache-2.0
import CommandSupport
import FortanixAPI
import FoundationEssentials
import KMSAdmin
import KMSChains
import KMSClient
import KMSFleet
import KMSNginx
import KMSSupport

/// One run of `kmsctl nginx adopt`.
///
/// Each file is written before the one that names it, and old and new lines have the same key and certificate. So NGINX
/// starts after any step. A site stays pending in the list until it is verified, and the next run completes it.
package final class Adoption: SiteChange {
    package private(set) var report: SiteReport = SiteReport()
    package var failure: CommandFailure? { siteFailure ?? (hasBegun ? nil : importer.lackOfAccess) }
    package var isEmpty: Bool { plan.items.isEmpty && !repair.hasChanges && !changesChainURL }

    private let host: SiteHost
    private let access: ServerAccess
    private let options: AdoptionOptions
    private let importer: KeyImporter
    private let stored: StoredSites
    private let repair: SiteRepair
    private var list: SiteList
    private var plan: AdoptionPlan
    private let changesChainURL: Bool
    private var hasBegun: Bool = false
    private var siteFailure: CommandFailure?
    private var loader: LoaderSetup?
    /// The sites that this server has renewed by itself, and gives to the renewer.
    private var handedOver: [Site] = []
    /// The keys whose chains the KMS has refused, with the cause.
    private var unstored: [(key: String, failure: CommandFailure)] = []

    private var nginx: LocalNginx { host.nginx }
    private var rules: CertificateRules { host.rules }
    private var settings: ModuleSettings? { repair.settings == nil ? access.settings : nil }
    private var renewed: [SiteList.Entry] { plan.items.map(\.site).filter { $0.renewal != nil } }
    private var blocks: Set<Int> { Set(plan.items.flatMap(\.members).map(\.use.server)) }
    private var newFiles: SiteFiles {
        SiteFiles(nginx, list, stateDirectory: renewed.first?.renewal?.stateDirectory, renewer: stored.renewer)
    }
    private var byRenewer: [AdoptionPlan.Item] { plan.items.filter(\.renewal.isByRenewer) }
    /// The sites whose certificates another machine obtains.
    private var followers: [AdoptionPlan.Item] { plan.items.filter(\.renewal.isElsewhere) }

    /// - Parameter host: a host without a connection, because `access` has the sessions.
    package init(_ host: SiteHost, _ access: ServerAccess, options: AdoptionOptions) throws {
        self.host = host
        self.access = access
        self.options = options
        list = try SiteList(host.nginx)
        let savedURL = list.chainURL
        list.setChainURL(options.chainURL)
        changesChainURL = list.chainURL != savedURL
        importer = try KeyImporter(access)
        stored = try StoredSites(access, objects: importer.inventory)
        importer.hasRenewer = stored.renewer != nil
        guard options.acmeServer == nil || options.email != nil || stored.renewer != nil else {
            throw AdoptionOptions.missingEmail
        }
        plan = try AdoptionPlan(host.nginx, list, stored, slot: access.slot.label, options: options, rules: host.rules)
        repair = try SiteRepair(host, access, importer, options, besides: plan.items, stored)
        plan.leave(repair.hosts, keyFiles: repair.keyFiles)
        try checkSELinux()
        var files = newFiles
        try eachItem("looking up keys") { item in
            let keyName: String
            var details: [String]
            switch try importer.source(of: item) {
            case .existing(let key):
                keyName = key.name ?? item.site.key
                details = ["Use the key \"\(keyName)\" in the KMS."]
            case .new(let name):
                keyName = name
                details = ["Import the key as \"\(name)\"."]
            }
            if let site = item.followed {
                details = ["Use the group's key \"\(site.key)\" and its certificate (\(site.chain.summary))."]
            }
            var preview = item
            details += try files.add(&preview, reference: "", rules: rules)
            details += item.renewal.details
            if item.members.contains(where: { SessionResumption.isOff(in: $0.use.block, of: nginx.configuration) }) {
                details.append(
                    "Warning: clients cannot resume TLS sessions, so \(SessionResumption.consequence). \(SessionResumption.remedy)"
                )
            }
            if let obstacle = item.renewal.obstacle { details.append("No renewal. \(obstacle.sentence)") }
            report.sites.append(.init(site: item.title, state: .planned, key: keyName, details: details))
        }
        do {
            if !plan.items.isEmpty { try checkReady() }
            if repair.rewritesConfiguration, !plan.items.isEmpty {
                throw CommandFailure(.input, "sync edits the configuration first")
            }
        } catch let obstacle as CommandFailure where repair.hasChanges {
            // NGINX may be unable to start before the repair.
            let later = CommandFailure(
                obstacle.code, obstacle.message, remedy: "Run this command again after the repair of the other sites.")
            plan.skipped += plan.items.map { ($0.title, later) }
            plan.items = []
            report.sites = []
            siteFailure = later
        }
        report.sites += repair.entries + untouched
        report.notes = repair.notes
        if changesChainURL {
            report.notes.append(
                list.chainURL.map { "Sync fetches the chains from \($0)." } ?? "Sync no longer fetches chains.")
        }
        if let renewer = stored.renewer, options.email != nil {
            report.notes.append(
                "The renewer on \(renewer.host) renews this group, so --acme-email and its options are ignored.")
        }
        if let file = access.file, access.settings?.isReplacement == false, !access.hasImportCredential {
            Output.note(
                "warning: the file of \"\(file.name)\" is used or has expired. Unless this machine replaces that server, give it its own file, or their reports can hide each other"
            )
        }
        if isEmpty, let idle = plan.idleRenewalOption { throw idle }
        guard !plan.items.isEmpty else { return }
        report.notes.append(settings?.description ?? "The KMS is \(access.endpoint).")
        let identity = access.file.map { "This server is \"\($0.name)\". " } ?? ""
        report.notes.append(identity + "Full handshakes will need the KMS.")
        // The handover to a renewer deletes these files.
        report.notes += FileUsers.warnings(about: byRenewer.map { nginx.file($0.site.chainFile) }, nginx)
        if let loader { report.notes += loader.notes }
        if loader?.hasModule == false { report.notes.append(BlockingCost.warning) }
        let withRSAKeyExchange = SiteHandshakes.acceptingRSAKeyExchange(nginx, blocks: blocks)
        let endangered = plan.items.filter { $0.members.contains { withRSAKeyExchange.contains($0.use.server) } }
        if !endangered.isEmpty {
            report.notes.append(
                "RSA key exchange fails with a key in the KMS, even for a client that also offers ECDHE. Add :!kRSA to the ssl_ciphers of \(Output.firstFew(endangered.map(\.title)))."
            )
        }
        if !renewed.isEmpty { report.notes.append("By continuing, you accept the CA's terms of service.") }
    }

    package func apply() throws {
        hasBegun = true
        // The repair writes files that follow the URL.
        if changesChainURL, repair.hasSites || plan.items.isEmpty {
            try Transaction.run(nginx) { transaction in
                try transaction.makeDirectory(nginx.directory)
                try list.save(nginx, in: transaction)
            }
        }
        // The plan's edits need the files as they were read, so the renewer's challenges wait until afterwards.
        let hasEdits: Bool = !plan.items.isEmpty
        var repaired = try repair.apply(slot: access.slot.label, coversGroup: !hasEdits)
        list = try SiteList(nginx)
        list.setChainURL(options.chainURL)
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
        var verified: Set<Int> = []
        do {
            if !plan.items.isEmpty { try Transaction.run(nginx) { verified = try install(files, in: $0) } }
        } catch var failure as CommandFailure where importer.importCount > 0 {
            failure.remedy =
                (failure.remedy.map { $0 + " " } ?? "")
                + "The imported keys stay in the KMS, and the next run uses them."
            throw failure
        }
        if !plan.items.isEmpty { try finish() }
        if hasEdits, repaired.failure != nil { repaired = try repair.syncSites(coversGroup: true) }
        siteFailure = repaired.failure ?? siteFailure
        summarize(verified: verified, others: repaired.entries)
        report.notes += blockingCost
        defer { report.notes += nextStep + alarmAdvice }
        // The next attempt may need the permission.
        guard failure == nil, let note = try access.revokeImport() else { return }
        report.notes.append(note)
        if let file = access.file, !plan.skipped.isEmpty || !plan.excepted.isEmpty {
            report.notes.append("  To adopt a skipped site, first repeat `kmsctl server add \(file.name.shellWord)`.")
        }
    }

    /// Ends this server's own renewal of the sites that it has handed over, and does sync's part for the group.
    private func finish() throws {
        for site in handedOver {
            try site.renewalState.forget()
            if let file = site.store?.chainFile { _ = try PrivateFile.remove(file) }
        }
        let groupFailure = try repair.sync(files: [], coversGroup: true).failure
        siteFailure = siteFailure ?? groupFailure
    }

    /// Skips the sites for which `body` fails, unless the cause concerns all or the operator has named them.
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
        guard
            (plan.items.isEmpty && plan.finished.isEmpty && plan.excepted.isEmpty && !repair.hasSites
                && !(repair.joins && plan.skipped.isEmpty))
                || (!options.sites.isEmpty && !plan.skipped.isEmpty)
        else { return }
        guard let last = plan.skipped.last else {
            throw CommandFailure(
                .notFound, "\(nginx.path) has no server block with ssl_certificate_key",
                remedy: "Set up TLS with a key file first, or check --nginx-conf.")
        }
        for (site, failure) in plan.skipped.dropLast() { Output.note("cannot adopt \(site). \(failure.sentence)") }
        throw CommandFailure(
            last.failure.code, "cannot adopt \(last.site): \(last.failure.message)", remedy: last.failure.remedy)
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

    /// Finds what would fail later, before any key is imported.
    private func checkReady() throws {
        let configuration = nginx.configuration
        guard nginx.isRunning else {
            throw CommandFailure(
                .input, "NGINX is not running, so no handshake can verify the change",
                remedy: "Start it. kmsctl finds it by \(configuration.pidFile).")
        }
        loader = try LoaderSetup(nginx)
        guard !nginx.directory.contains(where: "$*?[".contains) else {
            throw CommandFailure(
                .input, "NGINX would read \(nginx.directory) as a variable or a pattern",
                remedy: "Move the configuration to another directory.")
        }
        try Transaction(nginx.server).test()
        if options.usesTimer, !renewed.isEmpty || !followers.isEmpty { try SyncTimer.checkAvailable(for: nginx) }
        guard let renewal = renewed.first?.renewal else { return }
        // lego must be able to test the renewal, too.
        let test = try LegoOptions(renewal.legoOptions).forDryRun
        try host.acmeClient(ACMESettings(options: test, stateDirectory: renewal.stateDirectory)).checkReady()
    }

    /// Returns the `server` blocks that a handshake has verified.
    private func install(_ files: SiteFiles, in transaction: Transaction) throws -> Set<Int> {
        var handshakes = SiteHandshakes(nginx, blocks: blocks)
        let enablesTimer = options.usesTimer && SyncTimer.isAvailable(for: nginx)
        for index in plan.items.indices {
            plan.items[index].site.usesTimer = enablesTimer
            if let name = access.file?.name { plan.items[index].site.record?.adoptedBy = name }
        }
        loader?.record(in: &list)
        let names = Set(plan.items.map(\.site.name))
        let groupNames = Set(byRenewer.map(\.site.name))
        handedOver = list.sites.filter { $0.renewal != nil && groupNames.contains($0.name) }.map { Site($0, nginx) }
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
        try TestOrders.ofThisServer(plan.items, host, connect: access.signing.get)
        try storeChains()
        for file in (renewed + followers.map(\.site)).flatMap(\.disabledFiles) {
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
            do {
                try stored.add(chain, record: record, to: key)
            } catch let failure as CommandFailure where !item.renewal.isByRenewer {
                unstored.append((item.site.key, failure))
            }
        }
    }

    private var untouched: [SiteReport.Entry] {
        plan.finished.unique.map {
            .init(site: $0, state: .unchanged, details: ["It already uses a key reference or an engine."])
        }
            + plan.skipped.map { .init(site: $0.site, state: .skipped, details: [$0.failure.sentence]) }
            + plan.excepted.map { .init(site: $0, state: .skipped, details: ["--except leaves it as it is."]) }
    }

    private func summarize(verified: Set<Int>, others: [SiteReport.Entry]) {
        report = SiteReport()
        for item in plan.items {
            let unverified = item.members.filter { !verified.contains($0.use.server) }.map(\.use.title)
            let proof =
                unverified.count < item.members.count
                ? "The KMS signed a handshake with the key \"\(item.site.key)\"."
                : "The key \"\(item.site.key)\" signs and NGINX has loaded it, but no local handshake reaches this site. Test it with a client."
            var details = [proof]
            if item.site.renewal == nil, !item.renewal.isElsewhere {
                details.append("kmsctl does not renew its certificate.")
            }
            if let advice = item.renewal.unknownClientAdvice { details.append(advice) }
            report.sites.append(.init(site: item.title, state: .adopted, key: item.site.key, details: details))
        }
        report.sites += others + untouched
        if !renewed.isEmpty {
            report.notes.append(
                "A test renewal succeeded for \(min(renewed.count, TestOrders.maxCount)) of \(renewed.count) certificates."
            )
        }
        if let renewer = stored.renewer, !byRenewer.isEmpty {
            report.notes.append(
                "The renewer on \(renewer.host) renews \(byRenewer.count) of \(plan.items.count) certificates."
                    + " " + TestOrders.atRenewer(renewer, keys: byRenewer.map(\.site.key), access.options))
        }
        if followers.count > byRenewer.count {
            report.notes.append(
                "Another server publishes \(followers.count - byRenewer.count) of \(plan.items.count) certificates.")
        }
        if let failure = unstored.first?.failure {
            report.notes.append(
                "Other servers cannot follow \(Output.firstFew(unstored.map(\.key))), because no chain was stored: \(failure.message)."
            )
            if let remedy = failure.remedy { report.notes.append("  " + remedy) }
        }
        if renewed.count + followers.count < plan.items.count {
            let step =
                stored.storesChains
                ? "run `kmsctl cert import --site NAME --file FILE` as the administrator"
                : "overwrite its original file"
            report.notes.append("To replace a certificate that kmsctl does not renew, \(step).")
            let unrenewed = plan.items.first { item in
                let needsKeyOption = item.site.hadEngineKey || unstored.contains { $0.key == item.site.key }
                return needsKeyOption && !item.site.isRenewedByGroup
            }
            if let key = unrenewed?.site.key, stored.renewer != nil {
                report.notes.append(
                    "To let the renewer take over, run `kmsctl site add NAME --key \(key.shellWord) --challenge http`.")
            }
        }
        if let site = plan.items.first?.site {
            let job = renewed.isEmpty ? "deploys new certificates" : "renews and deploys the certificates"
            let cron = "Run `\(SyncTimer.command(for: nginx))` every five minutes. It"
            report.notes.append("\(site.usesTimer == true ? SyncTimer.name : cron) \(job).")
        }
    }

    /// The cost is reported for new sites, and for a server that has just got its provider.
    private var blockingCost: [String] {
        if let site = plan.items.first?.site {
            return loader?.hasModule == false ? BlockingCost.notes(forKey: site.key, access.signing) : []
        }
        guard repair.startsBlocking, let key = repair.firstKey else { return [] }
        return BlockingCost.notes(forKey: key, access.signing)
    }

    /// A renewer's alarm covers its servers.
    private var alarmAdvice: [String] {
        guard failure == nil, !plan.items.isEmpty, stored.renewer == nil, nginx.isDefault else { return [] }
        return StatusTimer.advice
    }

    private var nextStep: [String] {
        guard failure == nil else { return [] }
        let replacement = ReplacementAdvice(
            items: plan.items, nginx: nginx, hasRenewer: stored.renewer != nil,
            rotatesKeys: access.slot.remedies.offersRotation, unstored: Set(unstored.map(\.key))
        ).lines
        let keyFiles = list.sites.flatMap(\.edits).filter { $0.digest != nil }.map(\.source).unique.filter(
            PrivateFile.exists)
        guard !keyFiles.isEmpty else { return replacement }
        let fact = "The key files are still on disk: \(Output.firstFew(keyFiles))."
        let deletion = "`kmsctl nginx delete-key-files\(nginx.option)`"
        guard !replacement.isEmpty else { return [fact, "Next, back up the KMS, and run \(deletion)."] }
        return ["\(fact) --undo returns to them until you run \(deletion)."] + replacement
    }
}
