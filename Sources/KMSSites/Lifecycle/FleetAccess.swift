// SPDX-License-Identifier: Apache-2.0
import ArgumentParser
import CommandSupport
import FortanixAPI
import KMSAdmin
import KMSChains
import KMSFleet
import KMSNginx

/// The stored sites that a command works on. Without a login, root on a renewer's machine acts as that renewer.
package final class FleetAccess {
    package let options: ConnectionOptions
    /// The sites at the start of the command.
    package let contents: GroupContents
    /// Whether the command has only the renewer's permissions.
    package let actsAsRenewer: Bool
    private let session: SharedSession
    private let renewers: [Renewer]
    /// Whether this machine's NGINX can be one of the group's web servers.
    let mayServeSites: Bool

    /// With a given session and renewers. It reads no settings, and leaves this machine's NGINX alone.
    package init(session: SharedSession, renewers: [Renewer]) throws {
        options = try ConnectionOptions.parse([])
        contents = try GroupContents(session.get())
        actsAsRenewer = false
        self.session = session
        self.renewers = renewers
        mayServeSites = false
    }

    /// - Parameters:
    ///   - site: selects the local renewer, if there are several and the command has no credential.
    ///   - group: does the same.
    package init(_ options: ConnectionOptions, state: String?, site: String, group: String? = nil) throws {
        self.options = options
        mayServeSites = true
        renewers = try RenewerFolder.all(in: state).compactMap { try? Renewer($0, options) }
        do {
            let own: SharedSession = SharedSession { try options.connect(for: .fleet(group: group)) }
            contents = try GroupContents(own.get())
            session = own
            actsAsRenewer = false
        } catch let failure as CommandFailure {
            let candidates = try Self.substitutes(among: renewers, after: failure, options, group: group)
            let views: [(session: SharedSession, contents: GroupContents)] = try candidates.map {
                ($0.session, try GroupContents($0.session.get()))
            }
            let matches = views.count == 1 ? views : views.filter { !$0.contents.sites(named: site).isEmpty }
            guard matches.count == 1, let view = matches.first else { throw failure }
            session = view.session
            contents = view.contents
            actsAsRenewer = true
        }
    }

    /// The renewers that a command acts as, if it has failed for lack of a login. There is at least one.
    package static func substitutes(
        among renewers: [Renewer], after failure: CommandFailure, _ options: ConnectionOptions, group: String?
    ) throws -> [Renewer] {
        let isExplicit = [options.endpoint, options.slot, options.apiKeyFile].contains { $0 != nil }
        guard !isExplicit, [.unauthenticated, .input].contains(failure.code) else { throw failure }
        let candidates = renewers.filter { group == nil || $0.settings.group == group }
        guard candidates.isEmpty else { return candidates }
        throw withPlace(failure)
    }

    /// Runs a command that changes a site. A cluster lets a web server read the sites, and refuses only the change.
    package static func changing(_ command: () throws -> Void) throws {
        do {
            try command()
        } catch let failure as CommandFailure where failure.cause == .denied {
            throw withPlace(failure)
        }
    }

    /// On a web server, it names the machine for the command.
    private static func withPlace(_ failure: CommandFailure) -> CommandFailure {
        var failure = failure
        let local = try? LocalNginx.ifReadable().map { try Inventory($0).sites }
        if local?.contains(where: \.isManaged) == true {
            failure.remedy =
                "Run this command on the administrator's machine, after `kmsctl login` or with a cluster's token. This web server's sites are in `kmsctl nginx status`."
        }
        if local?.contains(where: \.isRenewedBySync) == true {
            failure.remedy? +=
                " This server renews by itself, so self-renewal.md has its steps."
        }
        return failure
    }

    /// The certificates with this key or server name.
    package func sites(named name: String) throws -> [StoredSite] {
        try contents.sites(named: name).map(kms().corrected)
    }

    /// The group's other certificates with the site's main name, such as the RSA one beside an EC one.
    package func twins(of site: StoredSite) -> [StoredSite] {
        let name = site.mainName
        return contents.sites.filter { $0.groupID == site.groupID && $0.key != site.key && $0.hasName(name) }
    }

    package func renewedBy(_ site: StoredSite) -> RenewedBy {
        RenewedBy(record: site.record, renewer: renewer(of: site))
    }

    package func kms() throws -> any KeyManager { try session.get() }

    /// The site with this key or server name.
    package func findSite(named name: String) throws -> StoredSite? {
        let found = try sites(named: name)
        guard found.count > 1 else { return found.first }
        throw CommandFailure(
            .input, "\(name) has several certificates",
            remedy: "Specify one of their keys instead: \(Output.firstFew(found.map(\.key))).")
    }

    package func site(named name: String) throws -> StoredSite {
        if let site = try findSite(named: name) { return site }
        if let damaged = contents.damaged.first(where: { $0.key == name }) { throw damaged.failure }
        guard try kms().storesChains else {
            throw CommandFailure(
                .notFound, "kmsctl stores no certificates in this KMS, so only the web server knows the site",
                remedy:
                    "For a new key, run `kmsctl key generate NEW --type ec`, and on the web server `kmsctl nginx sync --site \(name.shellWord) --key NEW`."
            )
        }
        throw CommandFailure(.notFound, "there is no site \"\(name)\"", remedy: "See `kmsctl site list`.")
    }

    package func renewer(of site: StoredSite) -> RenewerRecord? { contents.renewer(ofGroup: site.groupID) }

    /// The site's renewer, if that is this machine.
    package func localRenewer(of site: StoredSite) -> Renewer? {
        guard site.record?.renewal == .renewer, let record = renewer(of: site) else { return nil }
        return renewers.first { $0.settings.groupID == site.groupID && $0.settings.account == record.thumbprint }
    }

    /// The group that this machine renews, if there is exactly one in this KMS.
    var onlyLocalGroup: String? {
        let own: [Renewer] = renewers.filter { contents.renewer(ofGroup: $0.settings.groupID) != nil }
        return own.count == 1 ? own.first?.settings.groupID : nil
    }

    func chain(of site: StoredSite) throws -> CertificateChain {
        try kms().forgetResponses()
        return try ChainStore(file: nil).current(site.key, kms())
    }

    /// The CSR for the site's next certificate.
    func signingRequest(for site: StoredSite) throws -> String {
        let kms: any KeyManager = try kms()
        return try kms.signingRequest(
            for: chain(of: site).siteNames.map { .init(text: $0) }, key: kms.signingKey(site.key))
    }

    /// The command that stores a certificate from a CA without ACME.
    package func importCommand(for key: String) throws -> String {
        "kmsctl cert import \((try kms().certificateName(ofKey: key) ?? key).shellWord) --file FILE --replace"
    }
}
