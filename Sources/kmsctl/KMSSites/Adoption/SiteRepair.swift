// SPDX-License-Identifier: Apache-2.0
import CommandSupport
import FortanixAPI
import KMSAdmin
import KMSChains
import KMSClient
import KMSFleet
import KMSHealth
import KMSNginx
import KMSRenewal
import KMSServices
import KMSServing
import OpenSSLCrypto

/// The part of `kmsctl nginx adopt` for sites that name a key in the KMS already.
///
/// It restores what they lack: the connection, a key, a record, a file or the timer. Then each must pass its check.
final class SiteRepair {
    private var nginx: LocalNginx
    private var host: MachineSettings
    private let chainURL: String?
    private let importer: KeyImporter
    private let stored: StoredSites
    private let statuses: [SiteStatus]
    private let needsTimer: Bool
    private var lostKeys: [(site: InstalledSite, path: String, key: KeyFile)] = []
    /// Nil if nothing is missing, or if the new sites install it.
    let settings: ModuleSettings?
    /// Whether a server file connects this machine to a group that has sites or a renewer.
    let joins: Bool
    /// Nil if no key reference needs one, or if the new sites install it.
    private let loader: LoaderSetup?
    private let lacksSnippet: Bool
    private let hasNewSites: Bool
    /// The names of the sites that needed a repair.
    private var repaired: Set<String> = []

    var hasSites: Bool { !statuses.isEmpty }
    var hasChanges: Bool { !notes.isEmpty || statuses.contains { !repairs(of: $0).isEmpty } }
    var rewritesConfiguration: Bool { loader?.library != nil }
    var firstKey: String? { statuses.lazy.compactMap(\.site.key).first }
    /// Whether it adds the provider to an NGINX that lacks the NGINX module.
    var startsBlocking: Bool {
        guard let loader, !loader.hasModule else { return false }
        return !loader.libraries.isEmpty
    }
    var keyFiles: Set<String> { Set(statuses.map(\.site.keyFile)) }
    /// The server names that its report covers.
    var hosts: Set<String> {
        Set(statuses.flatMap { $0.site.hosts + ($0.observation.installed?.names.map(\.text) ?? []) })
    }

    init(
        _ nginx: LocalNginx, _ base: MachineSettings, _ access: ServerAccess, _ importer: KeyImporter,
        _ options: AdoptionOptions,
        besides items: [AdoptionPlan.Item], _ stored: StoredSites
    ) throws {
        self.nginx = nginx
        hasNewSites = !items.isEmpty
        self.stored = stored
        joins = stored.isFleet && access.file != nil
        self.importer = importer
        host = base
        host.session = { $0 == access.slot.label ? access.signing : SharedSession(slot: $0, access.options) }
        host.firstSlot = access.slot.label
        chainURL = options.chainURL
        let observer = Observer(Machine(with: .readable(nginx), host, chainURL: chainURL))
        let server = try observer.machine.nginx
        lacksSnippet = server.challenge.isSnippetMissing
        let adoptedNames = Set(items.map(\.site.name))
        let adoptedFiles = Set(
            items.flatMap(\.members).map(\.use.directive.value).map {
                EngineKey($0)?.title ?? nginx.configuration.resolve($0).realPath
            })
        let wanted = Set(options.sites.map { $0.lowercased() })
        let exceptions = Set(options.exceptions.map { $0.lowercased() })
        let sites = server.installations.filter { site in
            if case .configuration(let source) = site.origin, source.isInKMS != true { return false }
            let isWanted = wanted.isEmpty || site.hosts.contains(where: wanted.contains)
            let isChosen = isWanted && !site.hosts.contains(where: exceptions.contains)
            let isAdoptedNow = adoptedNames.contains(site.name) || adoptedFiles.contains(site.keyFile)
            let isInUse = !site.isManaged || server.inventory.uses.keyFiles.contains(site.keyFile)
            return isChosen && isInUse && !isAdoptedNow && site.slot ?? access.slot.label == access.slot.label
        }
        statuses = sites.map { site in
            let quick = observer.status(of: site, .quick)
            return site.isManaged && quick.observation.keys == nil ? observer.status(of: site, .full) : quick
        }
        let comesFirst = items.isEmpty || sites.contains(where: \.isManaged) || access.settings?.isReplacement == true
        settings = comesFirst ? access.settings : nil
        let usesSync = sites.contains {
            $0.isManaged && $0.renewal?.usesTimer != false && $0.entry?.usesTimer != false
        }
        needsTimer =
            options.usesTimer && (usesSync || (joins && sites.isEmpty && items.isEmpty))
            && !Timers().isRunning(SyncTimer.name) && SyncTimer.isAvailable(with: nginx.option)
        if sites.contains(where: \.isManaged) {
            loader = try items.isEmpty || !nginx.hasModule ? LoaderSetup(nginx) : nil
        } else {
            loader = joins && items.isEmpty ? Self.loader(forFutureSitesOf: nginx) : nil
        }
        lostKeys = statuses.compactMap(Self.lostKey)
        try refuseForeignFile(access.file)
    }

    /// A server can join before it has the provider.
    private static func loader(forFutureSitesOf nginx: LocalNginx) -> LoaderSetup? {
        do {
            return try LoaderSetup(nginx)
        } catch {
            Output.note("warning: \(CommandFailure(error).sentence) Then repeat this command, before you add a site")
            return nil
        }
    }

    private var machine: Machine { Machine(with: .readable(nginx), host, chainURL: chainURL) }

    /// Whether the KMS signs a handshake of the running NGINX.
    func provesConnection() throws -> Bool {
        let observer = Observer(machine)
        return statuses.prefix(3).contains { observer.status(of: $0.site, .full).observation.hasSigned }
    }

    /// The original file of a key that the KMS no longer has.
    private static func lostKey(_ status: SiteStatus) -> (site: InstalledSite, path: String, key: KeyFile)? {
        guard let keys = status.observation.keys, keys.canSign.isEmpty else { return nil }
        for edit in status.site.entry?.edits.reversed() ?? [] where edit.isOfKey && edit.digest != nil {
            guard (try? SiteList.Edit.digest(ofKeyFile: edit.source)) == edit.digest,
                let key = try? KeySurvey.key(in: edit.source, passwordFile: nil), let content = key.content
            else { continue }
            // A rotation was meant to end the key that has been on a disk.
            if key.publicKey == status.observation.installed?.publicKeyInfo {
                return (status.site, edit.source, content)
            }
        }
        return nil
    }

    private func refuseForeignFile(_ file: ServerFile?) throws {
        let seen = statuses.compactMap(\.observation.keys)
        guard let file, settings != nil, lostKeys.isEmpty, !seen.isEmpty, seen.allSatisfy(\.canSign.isEmpty) else {
            return
        }
        throw CommandFailure(
            .notFound, "the server \"\(file.name)\" sees none of the keys that this NGINX uses, so nothing was changed",
            remedy: Self.ownFileRemedy)
    }

    private static var ownFileRemedy: String {
        "Use this server's own file, or repeat `kmsctl server add` with the --group of its keys."
            + " To move the server to another group, first run `kmsctl nginx adopt --undo`."
    }

    /// A site with a chain file was renewed here, and needs --acme-email instead.
    private func lacksOnlyRecord(_ status: SiteStatus) -> Bool {
        guard status.lacksRecord, status.observation.record?.renewal != .server else {
            return false
        }
        let site = status.site
        let hasOwnName = site.keyFile == nginx.file(site.name + (site.hasCombinedFile ? ".pem" : ".key"))
        return hasOwnName && !(site.hasCombinedFile && PrivateFile.exists(nginx.file(site.name + ".crt")))
    }

    private func missingRecord(_ status: SiteStatus) -> SiteRecord? {
        let seen = status.observation
        let hasKey = seen.installed.map(seen.canSign) == true || lostKeys.contains { $0.site.key == status.site.key }
        return hasKey ? stored.missingRecord(of: status.site, installed: seen.installed) : nil
    }

    private func storeChains() throws {
        for status in statuses {
            guard let record = missingRecord(status), let chain = status.observation.installed,
                let key = try stored.key(named: status.site.key ?? status.site.name, for: chain)
            else { continue }
            try stored.add(chain, record: record, to: key)
        }
    }

    // MARK: The plan

    var notes: [String] {
        let snippet = lacksSnippet ? "\(nginx.file(NginxConfiguration.challengeFileName)) is written." : nil
        let timer = needsTimer ? "\(SyncTimer.name) is enabled." : nil
        var notes = [settings?.description, settings?.identity].compactMap(\.self)
        if let loader { notes += loader.notes }
        if startsBlocking { notes.append(BlockingCost.warning) }
        return notes + [snippet, timer].compactMap(\.self)
    }

    var entries: [SiteReport.Entry] {
        statuses.map { status in
            let details = repairs(of: status)
            guard details.isEmpty else {
                return .init(site: status.site.title, state: .planned, key: status.site.key, details: details)
            }
            return Self.entry(
                status, failure: settings == nil && status.isBroken ? status.problem : nil,
                isRepaired: false)
        }
    }

    private func repairs(of status: SiteStatus) -> [String] {
        var lines = lostKeys.filter { $0.site.name == status.site.name }.map {
            "The KMS lacks its key. Import \($0.path) again."
        }
        if missingRecord(status) != nil { lines.append("Store its chain in the KMS.") }
        if lacksOnlyRecord(status) { lines.append("Add it to \(SiteList.path(nginx)) again.") }
        if status.observation.challengeGap != nil { lines.append("Sync will answer the renewer's challenges.") }
        return lines + status.steps.filter { $0 != .renew }.map { "Sync will \($0.action)." }
    }

    private static func entry(_ status: SiteStatus, failure: CommandFailure?, isRepaired: Bool) -> SiteReport.Entry {
        if status.site.hasEngineKey, failure == nil {
            let details = [
                "It keeps its engine URI or fake PEM file. To get renewal, and a start of NGINX without the KMS, repeat `kmsctl server add`, and adopt with --engine-keys."
            ]
            return SiteReport.Entry(site: status.site.title, state: .unchanged, details: details)
        }
        let proof =
            if status.state == .nginxStopped {
                " NGINX is not running. Start it."
            } else {
                status.observation.probe == nil ? "" : " The KMS signs its handshakes."
            }
        let source =
            if case .joined = status.site.origin {
                "It follows the group's site."
            } else {
                "It already uses a key reference."
            }
        return SiteReport.Entry(
            site: status.site.title, state: failure != nil ? .failed : isRepaired ? .repaired : .unchanged,
            key: status.site.key,
            details: [failure?.sentence ?? source + proof])
    }

    // MARK: The repair

    /// An entry for each site, and the first failure.
    typealias Result = (entries: [SiteReport.Entry], failure: CommandFailure?)

    /// - Parameter coversGroup: whether it also answers the renewer's challenges, which can edit NGINX's configuration.
    func apply(slot: String, coversGroup: Bool) throws -> Result {
        repaired = Set(statuses.filter { settings != nil || !repairs(of: $0).isEmpty }.map(\.site.name))
        var imported: Set<String?> = []
        for lost in lostKeys where imported.insert(lost.site.key).inserted {
            let name = lost.site.key ?? lost.site.name
            do {
                _ = try importer.create(lost.key, from: lost.path, names: [name])
            } catch let failure as CommandFailure where failure.cause == .refusal(.nameTaken) {
                throw CommandFailure(
                    .notFound, "the KMS has a key \"\(name)\" that this credential does not see",
                    remedy: Self.ownFileRemedy)
            }
        }
        try storeChains()
        try install(slot: slot)
        if hasSites, hasChanges, !nginx.isRunning {
            Output.note("the repair is saved, but only a running NGINX can verify it")
        }
        guard hasSites || (joins && !hasNewSites) else { return ([], nil) }
        if settings != nil { try Transaction.run(nginx) { _ = try nginx.restartIfOutdated(in: $0) } }
        try ModuleSettings.checkLoaded(by: nginx)
        // NGINX reads a new credential, and looks for an imported key, when it loads the keys.
        let lacksFiles = lacksSnippet || statuses.contains { $0.observation.defect != nil }
        // It rejects a new credential while a file names a lost key. Sync replaces that file, and reloads.
        let replacesLostKey: Bool = statuses.contains { status in
            status.state == .keyMissing && status.steps.contains { $0 != .renew }
        }
        if hasSites, settings != nil || !lostKeys.isEmpty, !lacksFiles, !replacesLostKey {
            try Transaction(nginx.server).testAndReload(nginx)
        }
        return try syncSites(coversGroup: coversGroup)
    }

    func syncSites(coversGroup: Bool) throws -> Result {
        let (outcomes, groupFailure) = try sync(files: keyFiles, coversGroup: coversGroup)
        let entries = outcomes.map {
            Self.entry(
                $0.status, failure: Self.failure(of: $0),
                isRepaired: repaired.contains($0.site.name) || $0.completed != nil)
        }
        guard let failed = outcomes.first(where: { Self.failure(of: $0) != nil }), let cause = failed.failure else {
            return (entries, groupFailure)
        }
        let remedy = [cause.remedy, "Then run this command again."].compactMap(\.self).joined(separator: " ")
        return (entries, CommandFailure(cause.code, "\(failed.site.title): \(cause.message)", remedy: remedy))
    }

    /// A server can join before NGINX starts.
    private static func failure(of outcome: SiteSync.Outcome) -> CommandFailure? {
        outcome.site.isJoined && outcome.status.state == .nginxStopped ? nil : outcome.failure
    }

    /// These changes stay even if NGINX cannot use them yet, because its next start needs them.
    private func install(slot: String) throws {
        var list = try SiteList(nginx)
        var names = Set(list.sites.map(\.name))
        let unrecorded = statuses.filter { lacksOnlyRecord($0) && names.insert($0.site.name).inserted }
        for status in unrecorded {
            let site = status.site
            let installed = status.observation.installed
            list.sites.append(
                SiteList.Entry(
                    name: site.name, slot: slot, key: site.key ?? site.name,
                    publicKey: try (installed?.publicKeyInfo ?? []).sha256,
                    certificate: site.hasCombinedFile ? installed?.fingerprint : nil, hosts: site.hosts,
                    files: [site.keyFile.fileName], isPending: false))
        }
        if let settings { list.connection = settings.record(after: list.connection) }
        loader?.record(in: &list)
        var files = SiteFiles(nginx, list)
        files.addLine(of: loader)
        try Transaction.run(nginx) { transaction in
            if !list.sites.isEmpty || joins || list.chainURL != nil,
                settings != nil || loader?.libraries.isEmpty == false || !unrecorded.isEmpty
            {
                try transaction.makeDirectory(nginx.directory)
                try list.save(nginx, in: transaction)
            }
            try settings?.install(in: transaction)
            try loader?.writeFile(in: transaction)
            try files.editor.apply(in: transaction)
            if needsTimer { try SyncTimer.enable() }
        }
    }

    /// Syncs the sites with these key files. With `coversGroup`, it also follows the renewer, and sends the report.
    func sync(files: Set<String>, coversGroup: Bool) throws -> (outcomes: [SiteSync.Outcome], failure: CommandFailure?)
    {
        nginx = try nginx.reread()
        let machine = machine
        _ = try machine.nginx
        var options: SiteSync.Options = .deployment
        options.coversGroup = coversGroup
        options.isAdoption = true
        let sync = SiteSync(machine, options: options)
        let outcomes = try sync.run(machine.installations.filter { files.contains($0.keyFile) })
        let unwritten = outcomes.first { $0.site.service != nil && $0.status.observation.installed == nil }
        return (outcomes.filter { $0.site.service == nil }, sync.failure ?? unwritten?.failure)
    }
}
