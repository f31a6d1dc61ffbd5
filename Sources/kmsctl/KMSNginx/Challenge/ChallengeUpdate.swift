// SPDX-License-Identifier: Apache-2.0
import CommandSupport
import Glibc
import KMSAdmin
import KMSChains
import KMSFleet
import KMSRenewal
import KMSServing
import KMSSupport
import OpenSSLCrypto

/// Makes NGINX answer the HTTP challenges of the group's renewer, for exactly the names that it manages.
struct ChallengeUpdate {
    /// What one slot shows of its renewers.
    private struct Group {
        let renewers: [String?: RenewerRecord]
        let sites: [StoredSite]
        /// Whether a name that these sites lack can be removed.
        let isComplete: Bool
    }

    /// What NGINX should answer.
    private struct Plan {
        var renewers: [RenewerRecord] = []
        /// The blocks that need the include.
        var blocks: Set<Int> = []
        /// The host names by thumbprint; nil keeps the present ones.
        var names: [String: Set<String>]?
        /// The names that have no certificate yet.
        var newNames: [(name: String, renewer: RenewerRecord)] = []
    }

    struct Outcome {
        /// What NGINX answers, by thumbprint.
        var challenges: [String: ServerReport.Challenges] = [:]
        var changedFiles: [String] = []
        /// Why NGINX does not answer for a name that awaits its first certificate.
        var gap: CommandFailure?
    }

    private let server: NginxServer
    private let observer: Observer
    private var nginx: LocalNginx { server.inventory.nginx }
    private var challenge: HTTPChallenge { server.challenge }

    init(_ server: NginxServer, _ observer: Observer) {
        self.server = server
        self.observer = observer
    }

    /// Writes the snippet if the configuration includes it, because NGINX neither starts nor passes a test without it.
    ///
    /// - Returns: the files that it has written.
    func writeMissingSnippet() throws -> [String] {
        guard challenge.isSnippetMissing else { return [] }
        let transaction = Transaction(nginx.server)
        let state = server.inventory.sites.compactMap(\.renewal).first { $0.httpPort != nil }?.stateDirectory
        let renewers = observer.groupSlots.flatMap { (try? $0.renewers().values).map(Array.init) ?? [] }
        let new = HTTPChallenge(nginx, stateDirectory: state)
        try new.write(new.snippet(withWebroot: state != nil, renewers: renewers), in: transaction)
        try server.refresh()
        return [challenge.file]
    }

    /// During an outage it changes nothing.
    func run() throws -> Outcome {
        var outcome = Outcome()
        guard let plan = try plan() else { return outcome }
        if let names = plan.names { try challenge.names.set(names) }
        outcome.changedFiles = try updateConfiguration(plan)
        server.forgetChallengeTests()
        for renewer in plan.renewers {
            outcome.challenges[renewer.thumbprint] = .init(thumbprint: renewer.thumbprint, newNames: [])
        }
        for (name, renewer) in plan.newNames {
            if let gap = server.challengeTest.gap(for: [name], of: renewer) {
                outcome.gap = outcome.gap ?? gap
            } else {
                outcome.challenges[renewer.thumbprint]?.newNames.append(name)
            }
        }
        return outcome
    }

    /// The files that `run` would change.
    func plannedFiles() throws -> [String] { try plan().flatMap(edits)?.files ?? [] }

    /// Returns nil if there is nothing to do.
    private func plan() throws -> Plan? {
        var renewers: [RenewerRecord] = []
        var sites: [(site: StoredSite, renewer: RenewerRecord)] = []
        var partlyRead: [RenewerRecord] = []
        for slot in observer.groupSlots {
            let group: Group
            do {
                group = try self.group(in: slot)
            } catch let failure as CommandFailure where failure.endsRun || failure.isRefusal || !slot.takesReports {
                // Each site that depends on this slot or its renewer has the cause as its state.
                return nil
            }
            renewers += group.renewers.values
            if !group.isComplete { partlyRead += group.renewers.values }
            sites += group.sites.filter { $0.record?.usesHTTPChallenge == true }.compactMap { site in
                group.renewers[site.groupID].map { (site, $0) }
            }
        }
        var plan = Plan(renewers: renewers, blocks: ownBlocksWithoutInclude)
        guard !renewers.isEmpty || !challenge.installed.nameDirectories.isEmpty else {
            return plan.blocks.isEmpty ? nil : plan
        }
        let followed = server.inventory.sites.filter { $0.isManaged && !$0.isSelfRenewed }
        let servedKeys = Set(followed.filter { server.inventory.uses.contains($0.certificateFile) }.map(\.key))
        let files = Dictionary(grouping: followed, by: \.key)
        let foreignNames = namesWithOtherCertificates(besides: followed)
        var names: [String: Set<String>] = [:]
        for (site, renewer) in sites {
            let all = site.chain.siteNames.filter(Self.isFileName)
            let certified = site.chain.establishedNames
            let new = all.filter { !certified.contains($0) }
            let isServed = servedKeys.contains(site.key)
            // Another ACME client may still renew a name that has another certificate here.
            let managed = isServed ? all : all.filter { new.contains($0) || !foreignNames.contains($0) }
            names[renewer.thumbprint, default: []].formUnion(managed)
            let uses = (files[site.key] ?? []).flatMap { server.inventory.uses.sites(using: $0.certificateFile) }
            plan.blocks.formUnion(
                challenge.receivers(of: isServed ? all : new, port: renewer.httpPort, own: uses.map(\.block)))
            plan.newNames += new.map { ($0, renewer) }
        }
        for renewer in partlyRead {
            let others = Set(renewers.map(\.thumbprint)).subtracting([renewer.thumbprint])
            names[renewer.thumbprint, default: []].formUnion(challenge.names.all(exceptOf: others))
        }
        plan.names = names
        if !challenge.canEdit { plan.blocks = [] }
        return plan
    }

    /// The blocks that would not answer the challenges of this server's own renewals.
    private var ownBlocksWithoutInclude: Set<Int> {
        guard challenge.canEdit, challenge.installed.webroot != nil else { return [] }
        let served = server.inventory.sites.filter { server.inventory.uses.contains($0.certificateFile) }
        let entries = served.compactMap(\.entry).filter { $0.renewal?.httpPort != nil }
        return Set(entries.flatMap(challenge.servers)).filter { !challenge.isIncluded(in: $0) }
    }

    /// Without a listing, only this server's own sites count, and only as far as this run has read them anyway.
    private func group(in slot: SlotView) throws -> Group {
        if try slot.isListed() {
            let renewers = try slot.renewers()
            return Group(renewers: renewers, sites: renewers.isEmpty ? [] : try slot.contents().sites, isComplete: true)
        }
        let own = server.inventory.sites.filter {
            $0.isManaged && $0.store != nil && $0.store?.chainFile == nil && observer.slot(of: $0) === slot
        }
        let sites = slot.readSites
        let isComplete = slot.readKeys.isSuperset(of: own.compactMap(\.key))
        let mayKeepNames = !isComplete && !challenge.installed.nameDirectories.isEmpty
        let needsRenewer = mayKeepNames || sites.contains { $0.record?.usesHTTPChallenge == true }
        return Group(renewers: needsRenewer ? try slot.renewers() : [:], sites: sites, isComplete: isComplete)
    }

    private func namesWithOtherCertificates(besides followed: [InstalledSite]) -> Set<String> {
        let files = Set(followed.map(\.certificateFile))
        return Set(server.inventory.sites.filter { !files.contains($0.certificateFile) }.flatMap(\.hosts))
    }

    /// A certificate's name becomes a file's name.
    private static func isFileName(_ name: String) -> Bool {
        HostName.parse(name) == name || AlternativeName(address: name) != nil
    }

    /// Returns nil if no block has the include, or needs it.
    private func edits(for plan: Plan) -> (editor: ConfigurationEditor, snippet: ChallengeSnippet, files: [String])? {
        var editor = ConfigurationEditor(nginx.configuration.contents)
        let additions = challenge.addIncludes(to: plan.blocks, &editor)
        guard challenge.isIncludedAnywhere || !additions.isEmpty else { return nil }
        let snippet = challenge.snippet(withWebroot: challenge.installed.webroot != nil, renewers: plan.renewers)
        return (editor, snippet, editor.files + (snippet == challenge.installed ? [] : [challenge.file]))
    }

    /// Returns the files that it has changed.
    private func updateConfiguration(_ plan: Plan) throws -> [String] {
        guard let (editor, snippet, files) = edits(for: plan) else { return [] }
        let awaitsReload = LoadedState(nginx.configuration)?.hasChanged(challenge.file) == true
        guard !files.isEmpty || awaitsReload else { return [] }
        try Transaction.run(nginx) { transaction in
            try challenge.write(snippet, in: transaction)
            try editor.apply(in: transaction)
            try transaction.testAndReload(nginx)
        }
        if !editor.files.isEmpty {
            Output.note(
                "added `\(challenge.directive)` to \(Output.firstFew(editor.files)). If a template writes that file, add the line there too"
            )
        }
        try server.refresh()
        return files
    }
}
