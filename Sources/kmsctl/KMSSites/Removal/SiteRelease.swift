// SPDX-License-Identifier: Apache-2.0
import CommandSupport
import FoundationEssentials
import Glibc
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

/// Takes sites out of kmsctl's care: `kmsctl nginx adopt --undo` and `kmsctl nginx remove`. Neither needs the KMS.
package final class SiteRelease: SiteChange {
    package enum Purpose {
        /// The site returns to its key file and its former ACME client.
        case undo
        /// The operator has deleted the site's `server` blocks.
        case removal
        /// The administrator has deleted the site's keys too. The server stays in its group, even without a site.
        case removalFromKMS
    }

    package private(set) var report: SiteReport = SiteReport()
    package var isEmpty: Bool { sites.isEmpty && !leavesGroup }
    package private(set) var failure: CommandFailure?

    /// The warnings of harm that an operator must have read before the change.
    private(set) var hazards: [String] = []

    private let nginx: LocalNginx
    private let purpose: Purpose
    private let connection: ConnectionOptions?
    private let sites: [SiteList.Entry]
    private let challenge: HTTPChallenge
    /// The list without these sites.
    private var rest: SiteList
    private var editor: ConfigurationEditor
    private var servers: Set<Int> = []

    /// Whether a server without adopted sites has only its connection, timer and challenges left.
    private var leavesGroup: Bool = false
    /// Whether a remaining site may be one of the group's renewer.
    private var answersRenewer: Bool = false

    private var undoCheck: UndoCheck { UndoCheck(nginx: nginx, sites: sites) }
    private var staysInGroup: Bool { purpose == .removalFromKMS }
    private var needsChallenge: Bool { answersRenewer || rest.sites.contains { $0.renewal != nil } }
    private var files: Set<String> { Set(sites.flatMap(\.files).map(nginx.file)) }

    package init(
        _ nginx: LocalNginx, sites names: [String], for purpose: Purpose,
        reportingWith connection: ConnectionOptions? = nil
    ) throws {
        self.connection = connection
        let (list, configuration) = (try SiteList(nginx), nginx.configuration)
        (self.nginx, self.purpose, challenge, rest, sites) = (
            nginx, purpose, HTTPChallenge(nginx), list, try list.sites(named: names, of: nginx)
        )
        let chosen = Set(sites.map(\.name))
        rest.sites.removeAll { chosen.contains($0.name) }
        // A disabled site must still work when it is enabled again.
        var (contents, directives) = (configuration.contents, configuration.directives)
        for file in Set(list.editedFiles).subtracting(configuration.paths.map(\.realPath)) {
            contents[file] = try? GivenFile(path: file, limit: 64 << 20).bytes
            directives += NginxDirective.all(in: contents[file] ?? [], of: file)
        }
        editor = ConfigurationEditor(contents)
        let inventory = try Inventory(nginx, list)
        let services = try nginx.services()
        let all = inventory.sitesInUse + services
        let hasOthers = all.contains { $0.isManaged && !chosen.contains($0.entry?.name ?? "") }
        answersRenewer = (hasOthers || staysInGroup) && !challenge.installed.nameDirectories.isEmpty
        try refuseServices(among: services)
        try restore(directives)
        removeChallenges(among: directives)
        removeModuleLine()
        if purpose == .undo, names.isEmpty {
            failure = remainingNeed(among: all)
            let hasLeftovers = list.connection != nil || ProviderFile.installed(in: nginx) != nil
            leavesGroup = failure == nil && !hasOthers && hasLeftovers
        }
        // A site that has a new key file does not return to its originals.
        let named = Set(directives.filter { $0.name.contains("ssl_") }.map { configuration.resolve($0.value).realPath })
        let returning = all.filter { named.contains($0.keyFile) }
        let warnings = purpose == .undo ? try undoCheck.checkCertificates(returning, chosen) : []
        report.sites = sites.map { site in
            let files = ["Delete \(site.files.joined(separator: ", ")) in \(nginx.directory)."]
            let isReturning = named.contains(nginx.file(site.keyFile))
            let restored = (site.edits.map(\.source).unique + site.clientFiles).map { "Use \($0) again." }
            return .init(
                site: Output.firstFew(site.hosts), state: .planned, key: site.key,
                details: (purpose == .undo && isReturning ? restored : []) + files)
        }
        report.notes =
            isEmpty
            ? ["No site is adopted."]
            : editor.files.isEmpty ? [] : ["These files change: \(Output.firstFew(editor.files))."]
        report.notes += warnings + consequences
        let users = FileUsers.warnings(about: files.sorted() + removedSettings, nginx)
        report.notes += users
        hazards = warnings + users
        if purpose == .undo, !isEmpty, rest.sites.isEmpty, rest.connection != nil {
            report.notes.append(
                "Unless NGINX still uses the KMS, kmsctl also removes the API key, CA and settings that it installed."
                    + " To adopt again, repeat `kmsctl server add`.")
        }
    }

    /// - Parameter option: the one that accepts them; nil if the operator has given it, or is asked.
    package func refusingHazards(without option: String?) throws -> Self {
        guard let option, !hazards.isEmpty else { return self }
        throw CommandFailure(hazards: hazards, acceptedBy: option)
    }

    /// Only a renewer's or a bought certificate reaches a service without NGINX's site.
    private func refuseServices(among all: [InstalledSite]) throws {
        let needed = Set(sites.filter { purpose == .undo || $0.renewal != nil || $0.chainURL != nil }.map(\.name))
        guard let service = all.compactMap(\.service).first(where: { needed.contains($0.stem) }) else { return }
        throw CommandFailure(
            .refused, "\(service.program) follows \(service.host), so nothing was changed",
            remedy:
                "Give it another key and certificate, and run `kmsctl service remove \(service.program) --site \(service.host.shellWord)\(nginx.option)`."
        )
    }

    /// What an undo ends beside the sites' own lines and files.
    private var consequences: [String] {
        guard purpose == .undo, !isEmpty else { return [] }
        var notes = renewalWarnings
        if rest.sites.isEmpty, !hasOtherKeysInKMS, let file = ProviderFile.installed(in: nginx) {
            notes.append("Delete \(file.path).")
        }
        return notes
    }

    private var renewalWarnings: [String] {
        let unrenewed = sites.filter {
            ($0.renewal != nil || $0.isRenewedByGroup || $0.hadEngineKey) && $0.clientFiles.isEmpty
        }
        guard !unrenewed.isEmpty else { return [] }
        let names = unrenewed.flatMap { $0.hosts.isEmpty ? [$0.name] : $0.hosts }
        var warning = "Warning: this server gets no further certificates for \(Output.firstFew(names))."
        if unrenewed.contains(where: { !$0.disabledFiles.isEmpty }) {
            warning += " The former ACME client stays disabled, because its key files are deleted. Set it up again."
        }
        return [warning]
    }

    /// The files with the API key and the CA, if the undo deletes them.
    private var removedSettings: [String] {
        guard purpose == .undo, rest.sites.isEmpty, !hasOtherKeysInKMS, !sites.contains(where: \.hadEngineKey) else {
            return []
        }
        return rest.connection?.createdFiles ?? []
    }

    private static var unknownKeyRemedy: String {
        "kmsctl knows of no key file to return to. Before you remove the packages, \(UndoCheck.newKeyRemedy)."
    }

    /// A joined site, or one that was set up by hand, has no key file to return to.
    private func remainingNeed(among all: [InstalledSite]) -> CommandFailure? {
        let files = self.files
        let dependent = all.filter { site in
            if let source = site.source { return source.isInKMS == true && !files.contains(site.keyFile) }
            return site.entry == nil && site.service == nil
        }
        guard !dependent.isEmpty else { return nil }
        return CommandFailure(
            .refused, "NGINX still needs the KMS for \(Output.firstFew(dependent.map(\.title)))",
            remedy: Self.unknownKeyRemedy)
    }

    private func restore(_ directives: [NginxDirective]) throws {
        let (index, configuration) = (EditIndex(sites, nginx), nginx.configuration)
        let files = self.files
        for directive in directives
        where directive.name.contains("ssl_") && files.contains(configuration.resolve(directive.value).realPath) {
            let edit = index.edit(of: directive)
            if configuration.contents[directive.file] != nil {
                guard purpose == .undo, let edit else {
                    throw CommandFailure(
                        .refused, "\(directive.file) still uses \(directive.value), so nothing was changed",
                        remedy: remedy(forUseIn: directive))
                }
                try undoCheck.checkSource(of: edit)
            }
            if let edit { editor.setArgument(of: directive, to: edit.original) }
        }
        for (block, server) in configuration.serverOrdinals
        where configuration.directives("ssl_certificate_key", in: configuration.blocks[block]).contains(where: {
            index.edit(of: $0) != nil
        }) {
            servers.insert(server)
        }
    }

    private func remedy(forUseIn directive: NginxDirective) -> String {
        // A site has no originals if it was adopted again after the loss of sites.json.
        if purpose == .undo, directive.name.hasPrefix("ssl_certificate") { return Self.unknownKeyRemedy }
        return "Remove that server block first. If it belongs to another site, see \"Remove a site\" in nginx.md."
    }

    /// Saves each chain that only kmsctl's files have, and says where.
    private func keepChains() throws -> [String] {
        try sites.filter { $0.renewal != nil }.compactMap { entry in
            guard let chain = try? CertificateChain(file: nginx.file(entry.chainFile)),
                chain.fingerprint != entry.certificate
            else { return nil }
            return
                "The last certificate of \(entry.name) is kept in \(try InstalledSite(entry, in: nginx.directory).renewalState.keep(chain))."
        }
    }

    private func removeChallenges(among directives: [NginxDirective]) {
        guard !answersRenewer else { return }
        let configuration = nginx.configuration
        func servers(of sites: [SiteList.Entry]) -> Set<Int> {
            let answered = sites.filter { $0.renewal?.httpPort != nil }
            let files = Set(answered.map { nginx.file($0.keyFile) })
            return Set(answered.flatMap(challenge.servers)).union(challenge.tlsServers(using: files))
        }
        let unneeded = servers(of: sites).subtracting(servers(of: rest.sites)).filter(challenge.isIncluded)
        let candidates =
            needsChallenge
            ? unneeded.flatMap { configuration.directives("include", in: configuration.blocks[$0]) } : directives
        for directive in candidates where challenge.isInclude(directive) { editor.remove(directive) }
    }

    private var hasOtherKeysInKMS: Bool {
        let configuration = nginx.configuration
        let files = self.files
        return configuration.keys.contains {
            !files.contains(configuration.resolve($0).realPath) && KeySource($0, in: configuration).isInKMS != false
        }
    }

    /// The line stays while any key needs it.
    private func removeModuleLine() {
        let configuration = nginx.configuration
        guard let module = rest.addedModule, rest.sites.isEmpty, !staysInGroup, !hasOtherKeysInKMS else { return }
        // That file can have the same line, and is deleted as a whole.
        let ownFile = ProviderFile.installed(in: nginx)?.path
        for directive in configuration.directives
        where directive.words == ["load_module", module] && directive.file != ownFile {
            editor.remove(directive)
        }
    }

    /// The keys whose stored chain is an object of its own.
    private var keysWithChain: Set<String> {
        let slots = ((try? ModuleSettings.load().slots) ?? []).filter(\.hasFortanixAPI).map(\.label)
        let stored = sites.filter { $0.record != nil && $0.hasCombinedFile && slots.contains($0.slot) }
        // After `sync --key`, the stored chain still belongs to the first key.
        let unmoved = stored.filter { site in
            let names = (try? CertificateChain(file: nginx.file(site.chainFile)))?.notes.keyNames ?? [:]
            return names.values.allSatisfy { $0 == site.key }
        }
        return Set(unmoved.map(\.key))
    }

    package func apply() throws {
        guard !isEmpty else { return }
        var handshakes = SiteHandshakes(nginx, blocks: servers)
        try Transaction.run(nginx) { transaction in
            try editor.apply(in: transaction)
            do {
                try transaction.testAndReload(nginx)
            } catch var failure as CommandFailure where purpose == .undo && sites.contains(where: \.hadEngineKey) {
                failure.remedy =
                    "The engine must still be set up, and find the certificate's key. See \"Sites with an engine URI\" in adopt.md."
                throw failure
            }
            try handshakes.verify(nginx)
            for file in sites.flatMap(\.clientFiles) where purpose == .undo {
                try transaction.move(file + OtherACMEClient.disabledSuffix, to: file)
            }
        }
        try challenge.names.remove(answersRenewer ? sites.flatMap(\.hosts) : nil)
        let keysWithChain = self.keysWithChain
        let kept = purpose == .undo ? try keepChains() : []
        try withdrawReports()
        let remaining = try deleteFiles()
        report = SiteReport(
            sites: sites.map {
                .init(site: Output.firstFew($0.hosts), state: purpose == .undo ? .restored : .removed, key: $0.key)
            })
        report.notes = sites.isEmpty ? ["NGINX no longer needs the KMS."] : kept
        if !nginx.isRunning { report.notes.append("NGINX is not running. Start it.") }
        if purpose == .undo, rest.connection != nil, !remaining.contains(where: \.isManaged) {
            report.notes.append("The KMS lists this server until the administrator runs `kmsctl server remove NAME`.")
        }
        let returned = sites.filter { purpose == .undo && $0.hadEngineKey }
        // An outdated sites.json can lack a file that NGINX uses.
        let others = Set(rest.sites.map(\.key) + remaining.compactMap(\.key) + returned.map(\.key))
        for key in sites.map(\.key).unique where others.contains(key) {
            report.notes.append("NGINX still uses the key \"\(key)\". See `kmsctl nginx status`.")
        }
        let keys = sites.map(\.key).unique.filter { !others.contains($0) }
        let objects = keys.flatMap { keysWithChain.contains($0) ? [$0, AdminClient.certificateName(ofKey: $0)] : [$0] }
        if !keys.isEmpty, purpose != .removalFromKMS {
            report.notes.append("The keys stay in the KMS. If no other server uses them, run as the administrator:")
            report.notes.append("  kmsctl key delete --all-versions " + objects.map(\.shellWord).joined(separator: " "))
        }
        let originals = sites.flatMap {
            $0.edits.map(\.source) + $0.disabledFiles.map { $0 + OtherACMEClient.disabledSuffix }
        }.unique.filter(PrivateFile.exists)
        if purpose != .undo, !originals.isEmpty {
            report.notes.append("The site's own files stay: \(originals.joined(separator: ", ")).")
        }
    }

    /// NGINX already serves the original files, so a KMS that is down only causes a warning.
    private func withdrawReports() throws {
        guard var connection else { return }
        connection.timeout = min(connection.timeout, 5)
        let used =
            try Inventory(nginx.reread(), rest).sitesInUse.compactMap(\.key) + sites.filter(\.hadEngineKey).map(\.key)
        let keys = Set(sites.map(\.key)).subtracting(used)
        let machine = try Machine(nginx, MachineSettings(connection))
        machine.withdraw { keys.contains($0.key) && $0.service == nil }
        try machine.state.save()
    }

    /// Returns the remaining sites. The list is last, so that an interrupted run can be repeated.
    private func deleteFiles() throws -> [InstalledSite] {
        let current = try nginx.reread()
        let backups = sites.flatMap(\.files).map { FileTransaction.backup(of: nginx.file($0)) }
        let own = files.sorted() + backups + (needsChallenge ? [] : [challenge.file])
        for file in own where KeyFileKind.isIrreplaceable(file) {
            throw CommandFailure(
                .input, "\(file) holds a private key, and was not deleted",
                remedy: "Move it away, and repeat the command.")
        }
        try Transaction.remove(own, from: current)
        let inventory = try Inventory(current, rest)
        let machine = try Machine(current)
        let all = inventory.sitesInUse + machine.installations.filter { $0.service != nil }
        let remaining = all.filter(\.isManaged)
        let needsTimer = remaining.contains { $0.hasCombinedFile || $0.entry?.usesTimer == true }
        if !needsTimer, !needsChallenge, !staysInGroup, nginx.isDefault, SyncTimer.isEnabled() {
            try SyncTimer.disable()
        }
        try machine.forgetSites(besides: remaining)
        for site in sites where site.renewal != nil {
            try InstalledSite(site, in: nginx.directory).renewalState.forget()
        }
        if !needsChallenge { for directory in challenge.directories.reversed() { rmdir(directory) } }
        let hasFollowers = remaining.contains { $0.isJoined || $0.service != nil }
        guard rest.sites.isEmpty, !staysInGroup, !hasFollowers else {
            try Transaction.run(current) { try rest.save(nginx, in: $0) }
            return all
        }
        if !hasOtherKeysInKMS, let file = ProviderFile.installed(in: current) {
            _ = try PrivateFile.remove(file.path)
        }
        if purpose == .undo, let connection = rest.connection { try disconnect(connection, current) }
        unlink(SiteList.path(nginx))
        rmdir(nginx.directory)
        return all
    }

    /// Reverts the module's configuration, unless the operator has changed those lines or NGINX still has a key in the KMS.
    private func disconnect(_ connection: ModuleSettings.Record, _ nginx: LocalNginx) throws {
        let configuration = nginx.configuration
        let isUsed = configuration.keys.contains { KeySource($0, in: configuration).isInKMS == true }
        guard !isUsed, let old = try? GivenFile(path: connection.file).bytes, old.starts(with: connection.text.utf8)
        else { return }
        let rest = Array(old.dropFirst(connection.text.utf8.count))
        let new = FallbackSettings.removing(from: rest)
        try Transaction.run(nginx) { try $0.write(new, to: connection.file) }
        if new != rest { try FallbackSettings.removeFiles() }
        for file in connection.createdFiles where file != connection.file || new.isEmpty {
            _ = try PrivateFile.remove(file)
        }
    }
}

extension CommandFailure {
    /// Refuses a change whose warnings nobody would read in time.
    package init(hazards: [String], acceptedBy option: String) {
        self.init(
            .refused, "nothing was changed. " + hazards.joined(separator: " "),
            remedy: "To go on anyway, add \(option).")
    }
}

extension SiteList.Entry {
    /// The files of its former ACME client that an undo enables. That client would fail for a key file that is deleted.
    fileprivate var clientFiles: [String] { edits.allSatisfy(\.hasSource) ? disabledFiles : [] }
}
