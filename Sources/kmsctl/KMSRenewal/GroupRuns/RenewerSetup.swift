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
import KMSSupport
import KMSTransport

/// Makes this machine the renewer of a group, or ends that.
///
/// The record in the KMS is written last, because the web servers follow it. A repeat finishes an interrupted run.
package struct RenewerSetup {
    /// An option that is nil keeps its earlier value.
    package struct Options {
        package var email: String?
        package var acmeServer: String?
        package var httpPort: UInt16?
        package var syncWait: Int64?
        package var legoOptions: [String]?
        package var importedKeys: ImportedKeyPolicy.Choice?
        /// The sites to which `importedKeys` applies; empty for all that have no choice of their own.
        package var sites: [String] = []
        package var usesTimer: Bool = true
        /// Whether another machine may lose the group.
        package var replaces: Bool = false
        package var needsNewAccount: Bool = false
        /// Whether it may be without an ACME account.
        package var omitsACME: Bool = false

        package init() {}
    }

    package struct Result {
        package let settings: RenewerSettings
        package let app: String?
        package let isChanged: Bool
        package let hasNewGroup: Bool
        /// The groups beside a new one, in case its name is mistyped.
        package let otherGroups: [String]
        /// Whether the web servers have another account's thumbprint until their next sync.
        package let replacesAccount: Bool
    }

    private let group: String
    private let state: String?
    private let kms: any KeyManager
    private let target: Target
    private let connection: ConnectionOptions
    private let found: (any RenewerEntry)?
    private let folder: RenewerFolder

    package init(group: String, state: String?, _ kms: any KeyManager, _ connection: ConnectionOptions) throws {
        self.state = state
        self.kms = kms
        self.connection = connection
        target = try connection.target(for: .fleet(group: group))
        found = try kms.renewerEntry(ofGroup: group)
        self.group = found?.groupName ?? group
        folder = try RenewerFolder(group: self.group, id: found?.groupID, state: state)
    }

    package func run(_ options: Options) throws -> Result {
        let old: RenewerSettings? = try? folder.settings()
        var settings: RenewerSettings = try merged(options, into: old)
        let isTakeover: Bool = try checkOwner(old, options)
        if let old, !isOfThisKMS(old) { try checkCopy() }
        if !isTakeover, !options.needsNewAccount { try found?.checkIdentity() }
        if options.usesTimer, moduleSlot != nil, kms.storesChains {
            throw CommandFailure(
                .input, "the timer would lack this command's credential",
                remedy:
                    "As an administrator, set BAO_ADDR and BAO_TOKEN, or VAULT_ADDR and VAULT_TOKEN, so that kmsctl creates one. Or add --no-timer, and run `\(RenewerTimer.command(state: state))` every five minutes, with the same settings and variables."
            )
        }
        if options.usesTimer { try RenewerTimer.checkAvailable(state: state, variables: settings.variables) }
        if settings.email != nil { try LegoUser.createIfMissing() }
        let outage = try settings.checkCA(
            in: folder, inherited: ProcessInfo.processInfo.environment, optionsFile: "this command's environment")
        if let outage { throw outage.cause }
        return try folder.whileLocked {
            var entry: any RenewerEntry = try found ?? kms.newRenewerEntry(ofGroup: group)
            settings.groupID = entry.groupID
            settings.connection = try Self.connection(of: entry, after: old?.connection)
            let isFresh: Bool = isTakeover || options.needsNewAccount || !folder.hasAccount(settings.account)
            let credential: Secret? = try entry.credential(replacing: isFresh, saved: try? folder.apiKey())
            if isFresh {
                settings.formerAccounts = ([settings.account] + settings.formerAccounts).filter(folder.hasAccount)
                settings.account = try ACMEAccount.generate(inState: folder.path).id
                settings.accountTime = Timestamp.now.seconds
            }
            var changes: [Bool] = [try credential.map(folder.save) ?? false, try folder.save(settings)]
            let renewer: Renewer = try Renewer(folder, connection)
            _ = try renewer.session.get()
            try renewer.inheritAuthorities(
                from: AuthorityStore(kms, state: RenewerFolder.directory(state), connection), by: entry,
                isNewMachine: isTakeover)
            changes.append(try entry.publish(settings.record))
            if options.usesTimer {
                changes += [try RenewerTimer.enable(), try StatusTimer.enable()]
            }
            try noteConsequences(of: settings, after: old)
            return Result(
                settings: settings, app: entry.identity, isChanged: changes.contains(true),
                hasNewGroup: found == nil, otherGroups: found == nil ? try kms.groupNames().filter { $0 != group } : [],
                replacesAccount: found?.record.map { $0.thumbprint != settings.account } ?? false)
        }
    }

    /// A node that is down during a repeat stays in the list.
    private static func connection(of entry: any RenewerEntry, after old: SavedConnection?) throws -> SavedConnection {
        var new: SavedConnection = try entry.connection()
        if let old, new.endpoints.count > 1, new.endpoints.allSatisfy(old.endpoints.contains), new.isCluster {
            new.endpoints = old.endpoints
        }
        return new
    }

    private func merged(_ options: Options, into old: RenewerSettings?) throws -> RenewerSettings {
        let email = options.email ?? old?.email
        guard email != nil || options.omitsACME || old != nil || found?.record?.usesACME == false else {
            throw CommandFailure(
                .input, "this machine has no ACME account for the group \"\(group)\"",
                remedy: "Specify --acme-email ADDRESS. If all sites have a CA in the KMS, add --no-acme.")
        }
        if email == nil, found?.record?.usesACME == true, try sites().contains(where: { $0.record?.issuer == nil }) {
            throw CommandFailure(.input, "sites of the group need ACME", remedy: "Specify --acme-email ADDRESS.")
        }
        var variables: [String: String] = ACMESettings.variablesToSave()
        variables.merge(old?.variables ?? [:]) { new, _ in new }
        return RenewerSettings(
            group: group, groupID: found?.groupID, connection: SavedConnection(target.slot), slot: moduleSlot,
            email: email,
            acmeServer: options.acmeServer ?? old?.acmeServer ?? found?.record?.acmeServer ?? LegoOptions.letsEncrypt,
            httpPort: options.httpPort ?? old?.httpPort ?? found?.record?.httpPort ?? 80,
            legoOptions: options.legoOptions ?? old?.legoOptions ?? [],
            variables: variables.filter { !$0.value.isEmpty },
            account: old?.account ?? found?.record?.thumbprint ?? "", formerAccounts: old?.formerAccounts ?? [],
            accountTime: old?.accountTime, syncWait: options.syncWait ?? old?.syncWait,
            importedKeys: try keyPolicy(options, after: old), usesTimer: options.usesTimer,
            keepsChains: kms.storesChains ? nil : true)
    }

    /// A new machine takes the policy from the KMS, so that it replaces no key that the old one kept.
    private func keyPolicy(_ options: Options, after old: RenewerSettings?) throws -> ImportedKeyPolicy {
        var policy = old?.keyPolicy ?? found?.record?.keyPolicy ?? ImportedKeyPolicy(.automatic)
        guard let choice = options.importedKeys else { return policy }
        guard !options.sites.isEmpty else {
            policy.general = choice
            return policy
        }
        let own = try sites()
        for name in options.sites {
            let matches = own.filter { $0.key == name || $0.hasName(name.lowercased()) }
            guard !matches.isEmpty else {
                throw CommandFailure(
                    .notFound, "the renewer of \"\(group)\" has no site \"\(name)\"", remedy: "See `kmsctl site list`.")
            }
            for site in matches { policy.sites[site.key] = choice }
        }
        return policy
    }

    /// Names what a repeat does not change, or changes although the operator may not expect it.
    private func noteConsequences(of new: RenewerSettings, after old: RenewerSettings?) throws {
        guard let old else { return }
        let dropped = try LegoOptions(old.legoOptions, variables: [:]).dropped(
            in: LegoOptions(new.legoOptions, variables: [:]))
        if !dropped.isEmpty {
            Output.note(
                "warning: lego no longer gets \(dropped.joined(separator: ", ")), for any site. The options after -- replace all earlier ones"
            )
        }
        guard old.acmeServer != new.acmeServer else { return }
        let kept = try sites().filter { $0.record?.acmeServer == old.acmeServer }.map(\.title)
        guard let first = kept.first else { return }
        Output.note(
            "these sites keep \(old.acmeServer): \(Output.firstFew(kept)). To move one, run `kmsctl site add \(first.shellWord) --acme-server \(new.acmeServer.shellWord)`"
        )
    }

    /// The slot whose credential the renewer uses, if it gets none of its own.
    private var moduleSlot: String? { found != nil && found?.identity == nil ? target.slot.label : nil }

    /// The folder can belong to a group of that name in another KMS.
    private func isOfThisKMS(_ settings: RenewerSettings) -> Bool {
        let hasSameGroup: Bool = settings.groupID != nil && settings.groupID == found?.groupID
        let hasSameAddress: Bool =
            settings.connection.sharesEndpoint(with: target.slot.endpoints) && settings.slot == moduleSlot
        return hasSameGroup || hasSameAddress || settings.account == found?.record?.thumbprint
    }

    /// Returns whether this machine takes the group from another one. The account's key identifies the renewer.
    private func checkOwner(_ old: RenewerSettings?, _ options: Options) throws -> Bool {
        if let old, !isOfThisKMS(old), !options.replaces {
            throw CommandFailure(
                .refused,
                "this machine renews a group \"\(group)\" of another KMS, \(old.connection.endpoints.first ?? "")",
                remedy: "To end that, add --replace. To renew both, use another --state.")
        }
        guard let record = found?.record, !folder.hasAccount(record.thumbprint) else { return false }
        let hasLostKey: Bool = old?.account == record.thumbprint
        guard options.replaces || (hasLostKey && options.needsNewAccount) else {
            throw hasLostKey
                ? CommandFailure(
                    .input, "the key of the renewer's ACME account is missing or damaged in \(folder.path)",
                    remedy: "Restore it from a backup, or add --new-account.")
                : CommandFailure(
                    .refused, "the group \"\(group)\" already has a renewer, on \(record.host)",
                    remedy: "To move it to this machine, add --replace. The other one then renews nothing.")
        }
        return true
    }

    /// Once this KMS has rotated a key, it can no longer import the one that the servers use.
    private func checkCopy() throws {
        guard found != nil, let old = try? Renewer(folder, connection) else { return }
        // Its session ends when it is released.
        defer { withExtendedLifetime(old) {} }
        guard let former = try? GroupContents(old.session.get()) else {
            return Output.note("the former KMS cannot be read, so check that this one has the sites' current keys")
        }
        let objects: [Sobject] = try kms.inventory()
        let names: Set<String?> = Set(objects.map(\.name))
        let keys: Set<[UInt8]?> = Set(objects.filter(\.isPrivateKey).map(\.publicKeyInfo))
        let outdated: [StoredSite] = former.sites.filter {
            names.contains($0.key) && !keys.contains($0.chain.publicKeyInfo)
        }
        guard !outdated.isEmpty else { return }
        throw CommandFailure(
            .refused, "this KMS lacks the current key of \(Output.firstFew(outdated.map(\.title)))",
            remedy:
                "Repeat `kmsctl key copy` for the group first. If these are other sites, first run `kmsctl renewer remove` for the old KMS."
        )
    }

    // MARK: Removal

    package var exists: Bool { found?.exists == true || hasOwnFolder }

    /// Whether the KMS's renewer is another machine, whose files stay.
    package var otherHost: String? { found?.record.flatMap { folder.hasAccount($0.thumbprint) ? nil : $0.host } }

    private var hasOwnFolder: Bool {
        guard let settings = try? folder.settings() else { return folder.isSetUp }
        return isOfThisKMS(settings)
    }

    /// The sites that nothing renews without it.
    package func sites() throws -> [StoredSite] {
        if !kms.storesChains { kms.chainFolder = try (try? folder.settings())?.chainFolder(in: folder) }
        guard let found, found.record != nil || kms.chainFolder != nil else { return [] }
        return try GroupContents(kms).sites.filter { $0.groupID == found.groupID && $0.record?.renewal == .renewer }
    }

    /// What `remove` deletes.
    package var parts: [String] {
        var parts: [String] = []
        if let found, found.exists {
            if let identity = found.identity { parts.append("the credential \(identity)") }
            parts.append("its record in the KMS")
        }
        if hasOwnFolder { parts.append("its ACME account and settings in \(folder.path)") }
        return parts
    }

    package func remove() throws {
        try found?.remove()
        guard hasOwnFolder else { return }
        if RenewerTimer.isDefault(state), try RenewerFolder.all(in: state).count == 1 { try RenewerTimer.disable() }
        try folder.remove()
    }
}
