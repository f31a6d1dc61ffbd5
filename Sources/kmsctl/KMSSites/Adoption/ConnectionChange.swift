// SPDX-License-Identifier: Apache-2.0
import CommandSupport
import FortanixAPI
import KMSAdmin
import KMSChains
import KMSClient
import KMSFleet
import KMSNginx
import KMSServing
import KMSSupport

/// `kmsctl nginx adopt --move` and `--fallback`: another KMS for sites whose keys it has already.
///
/// NGINX reads the module's settings only at its start, so the change needs a binary upgrade. The old master process
/// stays until the new one has signed.
package final class ConnectionChange: SiteChange {
    package enum Kind { case move, fallback }

    package private(set) var report: SiteReport = SiteReport()
    package private(set) var failure: CommandFailure?
    package var isEmpty: Bool { edit == nil && !needsRestart }

    private enum Edit {
        case move(ModuleSettings)
        case fallback(FallbackSettings)
    }

    private let nginx: LocalNginx
    private let kind: Kind
    private let access: ServerAccess
    private let options: ConnectionOptions
    private let edit: Edit?
    /// An interrupted run has written the settings.
    private let needsRestart: Bool
    /// Whether the file's KMS has been the fallback so far.
    private let promotesFallback: Bool

    package init(_ nginx: LocalNginx, _ file: ServerFile, _ kind: Kind, _ options: ConnectionOptions) throws {
        let configuration: Configuration = try ModuleSettings.load()
        let first: Configuration.Slot = configuration.slots[0]
        guard !first.endpoints.isEmpty else {
            throw CommandFailure(.input, "no KMS is configured on this machine", remedy: "Omit --move and --fallback.")
        }
        let fallback: Configuration.Slot? = FallbackSettings.isInstalled ? configuration.slots.last : nil
        self.nginx = nginx
        self.kind = kind
        self.options = options
        access = try ServerAccess(file, slot: first, options)
        promotesFallback = kind == .move && file.connection.sharesEndpoint(with: fallback?.endpoints ?? [])
        needsRestart = nginx.configuration.runsWithOtherSettings(than: configuration.digest)
        switch kind {
        case .move: edit = try ModuleSettings.move(to: file, in: configuration).map(Edit.move)
        case .fallback:
            guard !file.connection.sharesEndpoint(with: first.endpoints) else {
                throw CommandFailure(
                    .input, "the file is for the KMS that this server uses already",
                    remedy: "Use a file from the other KMS, or omit --fallback.")
            }
            let settings: FallbackSettings = FallbackSettings(file: file)
            try settings.check(configuration)
            edit = fallback?.apiKey == file.apiKey ? nil : .fallback(settings)
        }
        report.sites = try checkedSites(inSlot: first.label)
        guard !isEmpty else { return }
        // Before a move, the test fails if the old credential is revoked. The change itself is always tested.
        if kind == .fallback { try Transaction(nginx.server).test() }
        report.notes = [
            "The KMS at \(access.endpoint) \(kind == .move ? "replaces the one" : "becomes the fallback") in \(ModuleSettings.path).",
            "This server is \"\(file.name)\" there. NGINX restarts without downtime, by a binary upgrade.",
        ]
    }

    // MARK: The plan

    /// Fails unless the other KMS can take over every site.
    private func checkedSites(inSlot label: String) throws -> [SiteReport.Entry] {
        let kms: any KeyManager = try access.signing.get()
        let objects: [Sobject] = try kms.inventory()
        let contents: GroupContents = try GroupContents(kms, objects: objects)
        let stored: [String: StoredSite] = Dictionary(contents.sites.map { ($0.key, $0) }) { first, _ in first }
        let usable: [Sobject] = objects.filter { $0.isPrivateKey && $0.canSign }
        let keys: [[UInt8]?: Sobject] = Dictionary(usable.map { ($0.publicKeyInfo, $0) }) { first, _ in first }
        let names: Set<String?> = Set(usable.map(\.name))
        let inventory: Inventory = try Inventory(nginx)
        let sites: [InstalledSite] = inventory.sites.filter {
            $0.usesKMS && $0.slot ?? label == label && inventory.uses.contains($0.certificateFile)
        }
        var gaps: [String: [String]] = [:]
        var tested: Sobject?
        for site in sites where site.hasCertificateFile {
            let key: Sobject? = try keys[CertificateChain(file: site.certificateFile).publicKeyInfo]
            tested = tested ?? key
            let isFollowed: Bool = kind == .move && site.isManaged
            let hasOtherSource: Bool = site.isSelfRenewed || site.followsURL
            let needsChain: Bool = isFollowed && !hasOtherSource && site.needsStoredChain
            if key == nil || (isFollowed && !names.contains(site.key)) {
                gaps["a usable key", default: []].append(site.title)
            } else if needsChain, stored[site.key ?? ""] == nil {
                gaps["the stored chain", default: []].append(site.title)
            }
        }
        if let (what, titles) = gaps.min(by: { $0.key < $1.key }) {
            throw CommandFailure(
                .notFound,
                "the KMS at \(access.endpoint) lacks \(what) of \(Output.firstFew(titles)), so nothing was changed",
                remedy: "Run `kmsctl key copy` for the group first, and check the --group of `kmsctl server add`.")
        }
        if kind == .move { try checkRenewer(of: sites.compactMap { stored[$0.key ?? ""] }, in: contents) }
        if let tested { try kms.testSignature(with: tested) }
        return sites.map {
            SiteReport.Entry(
                site: $0.title, state: isEmpty ? .unchanged : .planned, key: $0.key, details: ["That KMS has its key."])
        }
    }

    private func checkRenewer(of sites: [StoredSite], in contents: GroupContents) throws {
        let orphans: [StoredSite] = sites.filter {
            $0.record?.renewal == .renewer && contents.renewer(ofGroup: $0.groupID) == nil
        }
        guard !orphans.isEmpty else { return }
        throw CommandFailure(
            .refused,
            "nothing would renew \(Output.firstFew(orphans.map(\.title))), because the new group has no renewer",
            remedy: "On the renewer's machine, first run `kmsctl renewer setup --replace` for the new KMS.")
    }

    // MARK: The change

    package func apply() throws {
        if !isEmpty {
            try Transaction.run(nginx) { transaction in
                try install(in: transaction)
                try nginx.restartWithNewSettings(in: transaction)
            }
            if promotesFallback { try FallbackSettings.removeFiles() }
            for index in report.sites.indices {
                let entry: SiteReport.Entry = report.sites[index]
                report.sites[index] = SiteReport.Entry(site: entry.site, state: .adopted, key: entry.key)
            }
            report.notes = [
                nginx.isRunning
                    ? "NGINX has restarted with the new settings. The restart that `nginx -t` advised is done."
                    : "NGINX is not running. Start it.",
                kind == .move
                    ? "The KMS at \(access.endpoint) now signs for this server. Revoke the old credential with `kmsctl server remove`."
                    : "The KMS at \(access.endpoint) now signs during outages. Repeat the copy after each new key.",
            ]
        }
        try sync()
        if let note = try access.retireFile() { report.notes.append(note) }
    }

    /// It logs in with the settings as the module reads them, because the operator's other settings apply too.
    private func install(in transaction: Transaction) throws {
        switch edit {
        case nil: return
        case .move(let settings)?:
            if promotesFallback { try FallbackSettings.remove(in: transaction) }
            var list: SiteList = try SiteList(nginx)
            list.connection = settings.record(after: list.connection)
            try transaction.makeDirectory(nginx.directory)
            try list.save(nginx, in: transaction)
            try settings.install(in: transaction)
        case .fallback(let settings)?: try settings.install(in: transaction)
        }
        _ = try SharedSession(slot: kind == .move ? access.slot.label : FallbackSettings.label, options).get()
    }

    /// The key references get the names that the keys have now.
    private func sync() throws {
        let machine = try Machine(nginx.reread(), MachineSettings(options))
        let sync: SiteSync = SiteSync(machine, options: .deployment)
        let outcomes: [SiteSync.Outcome] = try sync.run(machine.syncedSites())
        failure = sync.failure
        guard let failed = outcomes.first(where: { $0.failure != nil && $0.status.state != .nginxStopped }),
            let cause = failed.failure
        else { return }
        failure = CommandFailure(
            cause.code, "the connection was changed, but \(failed.site.title): \(cause.message)", remedy: cause.remedy)
    }
}
