// SPDX-License-Identifier: Apache-2.0
import CommandSupport
import FortanixAPI
import FoundationEssentials
import KMSAdmin
import KMSChains
import KMSFleet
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
        package var legoOptions: [String]?
        package var usesTimer: Bool = true
        /// Whether another machine may lose the group.
        package var replaces: Bool = false
        package var needsNewAccount: Bool = false

        package init() {}
    }

    package struct Result {
        package let settings: RenewerSettings
        package let app: String
        package let isChanged: Bool
        package let hasNewGroup: Bool
        /// Whether the web servers have another account's thumbprint until their next sync.
        package let replacesAccount: Bool
    }

    private let group: String
    private let state: String?
    private let client: AdminClient
    private let connection: ConnectionOptions
    private let found: RenewerRegistration?
    private let folder: RenewerFolder

    package init(group: String, state: String?, _ client: AdminClient, _ connection: ConnectionOptions) throws {
        self.state = state
        self.client = client
        self.connection = connection
        found = try RenewerRegistration.find(group: group, client)
        self.group = found?.group.name ?? group
        folder = try RenewerFolder(group: self.group, id: found?.group.groupID, state: state)
    }

    package func run(_ options: Options) throws -> Result {
        let old: RenewerSettings? = try? folder.settings()
        var settings: RenewerSettings = try merged(options, into: old)
        let isTakeover: Bool = try checkOwner(old, options)
        if !isTakeover, !options.needsNewAccount { try found?.checkApp() }
        if options.usesTimer { try RenewerTimer.checkAvailable(state: state, variables: settings.variables) }
        try checkCA(settings)
        return try folder.whileLocked {
            var registration: RenewerRegistration = try found ?? .create(group: group, client)
            settings.groupID = registration.group.groupID
            let isFresh: Bool = isTakeover || options.needsNewAccount || !folder.hasAccount(settings.account)
            if isFresh || registration.app == nil { try registration.replaceApp() }
            if isFresh {
                settings.formerAccounts = ([settings.account] + settings.formerAccounts).filter(folder.hasAccount)
                settings.account = try ACMEAccount.generate(inState: folder.path).id
            }
            var changes: [Bool] = [try registration.apiKey().map(folder.save) ?? false, try folder.save(settings)]
            let renewer: Renewer = try Renewer(folder, connection)
            _ = try renewer.session.get()
            changes.append(try registration.publish(record(for: settings)))
            if options.usesTimer { changes.append(try RenewerTimer.enable()) }
            return Result(
                settings: settings, app: registration.name, isChanged: changes.contains(true),
                hasNewGroup: found == nil,
                replacesAccount: found?.record.map { $0.thumbprint != settings.account } ?? false)
        }
    }

    private func merged(_ options: Options, into old: RenewerSettings?) throws -> RenewerSettings {
        guard let email = options.email ?? old?.email else {
            throw CommandFailure(
                .input, "this machine has no ACME account for the group \"\(group)\"",
                remedy: "Specify --acme-email ADDRESS.")
        }
        var variables: [String: String] = SiteRenewal.savedVariables()
        variables.merge(old?.variables ?? [:]) { new, _ in new }
        return RenewerSettings(
            group: group, groupID: found?.group.groupID ?? "", connection: SavedConnection(client.target), email: email,
            acmeServer: options.acmeServer ?? old?.acmeServer ?? found?.record?.acmeServer ?? LegoOptions.letsEncrypt,
            httpPort: options.httpPort ?? old?.httpPort ?? found?.record?.httpPort ?? 80,
            legoOptions: options.legoOptions ?? old?.legoOptions ?? [],
            variables: variables.filter { !$0.value.isEmpty },
            account: old?.account ?? found?.record?.thumbprint ?? "", formerAccounts: old?.formerAccounts ?? [])
    }

    /// Returns whether this machine takes the group from another one. The renewer is whoever has the account's key.
    private func checkOwner(_ old: RenewerSettings?, _ options: Options) throws -> Bool {
        if let old, old.groupID != found?.group.groupID, old.connection.endpoint != client.target.endpoint.text,
            !options.replaces
        {
            throw CommandFailure(
                .refused, "this machine renews a group \"\(group)\" of another KMS, \(old.connection.endpoint)",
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
                    remedy: "To move it to this machine, add --replace. That ends the other one's API key.")
        }
        return true
    }

    private func checkCA(_ settings: RenewerSettings) throws {
        let options: LegoOptions = try settings.legoOptions(
            SiteVariables(of: .renewer).variables(ofSite: "", hosts: []))
        try RenewalCheck.test(Lego(state: folder.path, options: options), optionsFile: "this command's environment")
    }

    private func record(for settings: RenewerSettings) throws -> RenewerRecord {
        RenewerRecord(
            host: ServerReport.bounded(ServerReport.hostName), thumbprint: settings.account,
            acmeServer: settings.acmeServer, usesDNS: try settings.hasDNSProvider(), httpPort: settings.httpPort)
    }

    // MARK: Removal

    package var exists: Bool { found?.exists == true || hasOwnFolder }

    /// Whether the KMS's renewer is another machine, whose files stay.
    package var otherHost: String? { found?.record.flatMap { folder.hasAccount($0.thumbprint) ? nil : $0.host } }

    /// The folder can belong to a group of that name in another KMS.
    private var hasOwnFolder: Bool {
        guard let settings = try? folder.settings() else { return folder.isSetUp }
        return settings.groupID == found?.group.groupID || settings.connection.endpoint == client.target.endpoint.text
    }

    /// The sites that nothing renews without it.
    package func dependentSites() throws -> [String] {
        guard let id = found?.group.groupID, otherHost != nil || found?.record != nil else { return [] }
        return try GroupContents(client).sites.filter { $0.groupID == id && $0.record?.renewal == .renewer }.map(
            \.title)
    }

    package func remove() throws {
        try found?.remove()
        guard hasOwnFolder else { return }
        if RenewerTimer.isDefault(state), try RenewerFolder.all(in: state).count == 1 { try RenewerTimer.disable() }
        try folder.remove()
    }
}
