// SPDX-License-Identifier: Apache-2.0
import ArgumentParser
import CommandSupport
import FortanixAPI
import KMSAdmin
import KMSChains
import KMSFleet
import KMSRenewal
import KMSSupport

/// The stored sites that a command works on. Without a login, root on a renewer's machine acts as that renewer.
package final class FleetAccess {
    /// The sites at the start of the command.
    package let contents: GroupContents
    /// Whether the command has only the renewer's permissions.
    package let actsAsRenewer: Bool
    package let access: CommandAccess
    private let session: SharedSession
    /// Whether this machine's NGINX can be one of the group's web servers.
    let mayServeSites: Bool

    package var options: ConnectionOptions { access.options }
    private var renewers: [Renewer] { access.renewers }

    /// With a given session and renewers. It reads no settings, and leaves this machine's NGINX alone.
    package init(session: SharedSession, renewers: [Renewer]) throws {
        access = CommandAccess(try ConnectionOptions.parse([]), renewers: renewers)
        contents = try GroupContents(session.get())
        actsAsRenewer = false
        self.session = session
        mayServeSites = false
    }

    /// - Parameters:
    ///   - site: selects the local renewer, if there are several and the command has no credential.
    ///   - group: does the same.
    package init(
        for effect: Need.Effect, _ options: ConnectionOptions, state: String?, site: String?, group: String? = nil
    ) throws {
        typealias View = (session: SharedSession, contents: GroupContents, isRenewer: Bool)
        access = try CommandAccess(options, state: state)
        mayServeSites = true
        (session, contents, actsAsRenewer) = try access.onSites(effect, group: group) { own -> View in
            (own, try GroupContents(own.get()), false)
        } asRenewers: { renewers in
            let matches = try site.map { try CommandAccess.renewers(withSite: $0, among: renewers) } ?? renewers
            guard matches.count == 1, let renewer = matches.first else {
                throw CommandFailure(
                    .input, "several of this machine's groups match", remedy: "Choose one with --group.")
            }
            return (renewer.session, try GroupContents(renewer.session.get()), true)
        }
    }

    /// Runs a command that changes a site. A cluster lets a web server read the sites, and refuses only the change.
    package static func changing(_ command: () throws -> Void) throws {
        do {
            try command()
        } catch let failure as CommandFailure where failure.cause == .denied {
            throw CommandAccess.withPlace(failure)
        }
    }

    /// The certificates with this key or server name.
    package func sites(named name: String) throws -> [StoredSite] {
        try contents.sites(named: name).map(kms().corrected)
    }

    /// All sites of a group, which a renewer's credential selects by itself.
    package func sites(ofGroup name: String) throws -> [StoredSite] {
        let id = try actsAsRenewer ? nil : kms().id(ofGroup: name)
        return try contents.sites.filter { id == nil || $0.groupID == id }.map(kms().corrected)
    }

    /// The group's other certificates with the site's main name and purpose, such as the RSA one beside an EC one.
    package func twins(of site: StoredSite) -> [StoredSite] {
        let name = site.mainName
        return contents.sites.filter {
            $0.groupID == site.groupID && $0.key != site.key && $0.hasName(name) && $0.isForClient == site.isForClient
        }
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
        guard try kms().hasChainStore else {
            throw CommandFailure(
                .notFound, "kmsctl stores no certificates in this KMS, so only the web server knows the site",
                remedy:
                    "Run this command as root on the web server or the renewer."
            )
        }
        throw CommandFailure(.notFound, "there is no site \"\(name)\"", remedy: "See `kmsctl site list`.")
    }

    package func renewer(of site: StoredSite) -> RenewerRecord? { contents.renewer(ofGroup: site.groupID) }

    /// The site's renewer, if that is this machine.
    package func localRenewer(of site: StoredSite) -> Renewer? {
        site.record?.renewal == .renewer ? localRenewer(ofGroup: site.groupID) : nil
    }

    func localRenewer(ofGroup id: String?) -> Renewer? {
        guard let record = contents.renewer(ofGroup: id) else { return nil }
        return renewers.first { $0.settings.groupID == id && $0.settings.account == record.thumbprint }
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

    /// The command that stores a certificate from a CA without ACME.
    package static func importCommand(for key: String) -> String {
        "kmsctl cert import --site \(key.shellWord) --file FILE"
    }
}

extension KeyManager {
    /// The CSR for the site's next certificate.
    func signingRequest(for site: StoredSite) throws -> String {
        let chain = try current(site).chain
        return try signingRequest(
            for: chain.siteNames.map { .init(text: $0) }, key: signingKey(name(of: newestKey(of: site))),
            replacing: chain)
    }

    func newestKey(of site: StoredSite) throws -> Sobject { try successor(ofKey: site.key) ?? key(site.key) }
}
