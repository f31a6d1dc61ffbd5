// SPDX-License-Identifier: Apache-2.0
import CommandSupport
import KMSAdmin
import KMSClient
import KMSFleet
import KMSNginx
import KMSRenewal
import KMSServing

/// Adds this machine's renewers to the facts of `IdentityRule`, and connects as the identity that it picks.
package struct CommandAccess {
    package let options: ConnectionOptions
    package private(set) var renewers: [Renewer] = []
    /// Why further renewers cannot be used.
    package private(set) var damage: [CommandFailure] = []

    package init(_ options: ConnectionOptions, renewers: [Renewer]) {
        self.options = options
        self.renewers = renewers
    }

    package init(_ options: ConnectionOptions, state: String?) throws {
        self.options = options
        for folder in try RenewerFolder.all(in: state) {
            do {
                renewers.append(try Renewer(folder, options))
            } catch {
                var failure = CommandFailure(error)
                failure.message = "the renewer in \(folder.path) is unusable: \(failure.message)"
                damage.append(failure)
            }
        }
    }

    /// With --endpoint or --slot, only the renewers of that KMS.
    package func renewersOfChosenKMS() throws -> [Renewer] {
        guard !renewers.isEmpty, options.endpoint != nil || options.slot != nil else { return renewers }
        let endpoints = try options.target(for: .keys(.read)).slot.endpoints
        return renewers.filter { $0.settings.connection.sharesEndpoint(with: endpoints) }
    }

    /// Reads stored sites with the command's own credential, or else with the renewers that take its place.
    ///
    /// - Parameter asRenewers: gets at least one renewer.
    package func onSites<Value>(
        _ effect: Need.Effect, group: String?, own: (SharedSession) throws -> Value,
        asRenewers: ([Renewer]) throws -> Value
    ) throws -> Value {
        let need = Need.sites(effect, group: group)
        let candidates = renewers.filter { group == nil || $0.settings.group == group }
        var facts = options.identityFacts(for: need)
        let ofSlot = facts.slot == .webServerRole ? try renewersOfSlot(among: candidates, need) : []
        if !candidates.isEmpty || !damage.isEmpty { facts.renewer = ofSlot.isEmpty ? .ofOtherGroup : .ofSlot }
        if IdentityRule.identity(for: need, facts) == .renewer {
            note("acting as this machine's renewer, because its web server can only sign")
            return try asRenewers(ofSlot)
        }
        do {
            return try own(
                SharedSession { [options] in
                    let kms = try options.connect(for: need)
                    if let slot = (kms as? OtherKMS)?.slot.label {
                        kms.chainFolder = candidates.first { $0.settings.slot == slot }?.chainFolder
                    }
                    return kms
                })
        } catch let failure as CommandFailure where [.unauthenticated, .input].contains(failure.code) {
            guard IdentityRule.fallsBackToRenewer(for: need, facts) else {
                let isExplicit = facts.hasKeyFile || facts.namesSlot || facts.address == .option
                throw isExplicit ? failure : Self.withPlace(failure)
            }
            guard let first = candidates.first else { throw damage.first ?? failure }
            if let address = options.endpointVariable, !first.settings.connection.sharesEndpoint(with: [address]) {
                note("acting as the renewer at \(first.slot?.endpoints.first ?? ""), without a login at \(address)")
            }
            return try asRenewers(candidates)
        }
    }

    /// Those of these renewers whose groups have the site. One that cannot ask its KMS does not hold up the others.
    ///
    /// - Throws: if none has it.
    package static func renewers(withSite name: String, among renewers: [Renewer]) throws -> [Renewer] {
        guard renewers.count > 1 else { return renewers }
        let answers = try each(of: renewers) {
            try (renewer: $0, sites: GroupContents($0.session.get()).sites(named: name))
        }
        let found = answers.filter { !$0.sites.isEmpty }.map(\.renewer)
        guard found.isEmpty else { return found }
        let groups = Output.firstFew(answers.map(\.renewer.settings.group))
        throw CommandFailure(
            .notFound, "there is no site \"\(name)\" in the groups \(groups)",
            remedy: "See `kmsctl site list`. For a new site, choose its group with --group.")
    }

    /// The results of the renewers that work, with a warning for each other one. It fails if none works.
    private static func each<Value>(of renewers: [Renewer], _ body: (Renewer) throws -> Value) throws -> [Value] {
        let results = renewers.map { renewer in Result { try body(renewer) } }
        let values = results.compactMap { try? $0.get() }
        if values.isEmpty { _ = try results.first?.get() }
        for case (let renewer, .failure(let error)) in zip(renewers, results) {
            Output.noteOnce(
                "warning: the group \(renewer.settings.group) is left out. \(CommandFailure(error).sentence)")
        }
        return values
    }

    private func renewersOfSlot(among candidates: [Renewer], _ need: Need) throws -> [Renewer] {
        guard !candidates.isEmpty, let slot = try? options.target(for: need).slot else { return [] }
        return candidates.filter {
            $0.settings.group == slot.group && $0.settings.connection.sharesEndpoint(with: slot.endpoints)
        }
    }

    /// Connects for a key, or for a site of this machine's NGINX.
    ///
    /// - Parameter renewer: the renewer on this machine that renews the key.
    package static func connect(for need: Need, site: InstalledSite?, renewer: Renewer?, _ given: ConnectionOptions)
        throws
        -> any KeyManager
    {
        if let renewer {
            var facts = given.identityFacts(for: need)
            facts.renewer = .ofSite
            if IdentityRule.identity(for: need, facts) == .renewer { return try renewer.session.get() }
        }
        guard let site, given.slot == nil else { return try given.connect(for: need) }
        return try given.asModule(slot: site.slot).connect(for: need)
    }

    /// On a web server, it names the machine for the command.
    static func withPlace(_ failure: CommandFailure) -> CommandFailure {
        var failure = failure
        let local = try? LocalNginx.ifReadable().map { try Inventory($0).sites }
        if local?.contains(where: \.isManaged) == true {
            failure.remedy =
                "Run this command on the renewer or the administrator's machine, after `kmsctl login` or with a cluster's token. This web server's sites are in `kmsctl nginx status`."
        }
        return failure
    }

    private func note(_ text: String) {
        if !options.json { Output.noteOnce(text) }
    }
}
