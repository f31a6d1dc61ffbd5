// SPDX-License-Identifier: Apache-2.0
import ArgumentParser
import CommandSupport
import KMSAdmin
import KMSChains
import KMSFleet
import KMSNginx
import KMSRenewal
import KMSSites
import KMSSupport
import OpenSSLCrypto

struct SiteRenew: ParsableCommand {
    static var configuration: CommandConfiguration {
        CommandConfiguration(
            commandName: "renew", abstract: "Get a new certificate for a site now.",
            discussion: """
                A timer renews each certificate when it is due. To renew earlier, run this as root on the renewer, or on \
                a server that renews by itself. For example:

                  kmsctl site renew www.example.com
                """)
    }

    @Argument(help: "Server name or key of the site.")
    var name: String
    @Option(
        help: ArgumentHelp("Remove this name from the site. Repeatable.", valueName: "name"),
        transform: DomainOptions.parse)
    var drop: [AlternativeName] = []
    @Flag(help: "With --drop, also remove a name that a web server still serves, or might.")
    var force: Bool = false
    @Flag(help: "Only test the renewal, and store nothing. With Let's Encrypt, use its staging CA.")
    var dryRun: Bool = false
    @OptionGroup var downgrade: DowngradeOption
    @OptionGroup var directory: RenewerStateOption
    @OptionGroup var nginx: NginxOption
    @OptionGroup var options: ConnectionOptions

    func run() throws {
        let subjects = try CertificateSubject.all(for: .change, site: name, nginx, state: directory.state, options)
        // Nothing is ordered unless all of the site's certificates can be.
        var orders: [(job: RenewalJob, order: RenewalOrder)] = []
        for subject in subjects {
            guard let job = try subject.job() else { throw subject.lackOfJob }
            guard let settings = try settings(of: subject) else { continue }
            let order = RenewalOrder(
                subject: subject, settings: settings, isTest: dryRun, options: options, report: try .parse([]))
            orders.append((job, order))
        }
        guard !orders.isEmpty else {
            throw CommandFailure(
                .notFound, "\(name) does not have the name \(drop.text); nothing was changed",
                remedy: "See `kmsctl cert list --site \(name.shellWord)`.")
        }
        for (job, order) in orders { try order.run(job) }
        guard !dryRun, !options.json, subjects.contains(where: \.isRenewedByLocalRenewer) else { return }
        Output.print(LocalSync.summary(isServedHere: subjects.contains(where: \.isServedHere)))
    }

    /// Returns nil if this certificate has none of the names to drop.
    private func settings(of subject: CertificateSubject) throws -> Renewal.Options? {
        var settings = Renewal.Options()
        settings.isForced = true
        settings.allowsDowngrade = downgrade.allowDowngrade
        guard !drop.isEmpty else { return settings }
        let chain = try subject.withKMS(.read) { try subject.source.current(subject.key, $0) }
        let names = chain.siteNames.map(AlternativeName.init(text:))
        settings.names = names.filter { !drop.contains($0) }
        settings.dropsNames = true
        guard settings.names != names else { return nil }
        if let unknown = drop.first(where: { !names.contains($0) }) {
            throw CommandFailure(
                .notFound, "\(name) does not have the name \(unknown.text)", remedy: "It has \(names.text).")
        }
        guard !settings.names.isEmpty else {
            throw CommandFailure(
                .refused, "the site would have no name left",
                remedy: "To delete it, run `kmsctl site remove \(subject.key.shellWord)`.")
        }
        // A name that is not certified yet, or that a wildcard covers, costs no client.
        let lost = drop.filter(chain.issuedNames.contains).notCovered(by: settings.names)
        if !force, !lost.isEmpty { try refuseServed(lost, of: subject) }
        return settings
    }

    private func refuseServed(_ names: [AlternativeName], of subject: CertificateSubject) throws {
        let remedy =
            "Remove it from server_name there, reload NGINX, and run `kmsctl nginx sync`. To drop it anyway, add --force."
        guard let servers = try subject.servers(serving: names) else {
            throw CommandFailure(
                .refused, "this KMS does not know which servers serve \(names.text); nothing was changed",
                remedy: "If none has it in server_name, add --force.")
        }
        guard !servers.isEmpty else { return }
        throw CommandFailure(
            .refused, "\(names.text) is still served by \(Output.firstFew(servers)); nothing was changed",
            remedy: remedy)
    }
}

extension CertificateSubject {
    /// The web servers that have one of these names in a block with this certificate; nil if that is unknown.
    fileprivate func servers(serving names: [AlternativeName]) throws -> [String]? {
        let own = localBlocks
        if let own, own.unused(of: names) != names { return ["this machine"] }
        // Only a renewer's certificates reach other servers by themselves.
        guard isRenewedByLocalRenewer else { return [] }
        guard let servings = try withKMS(.read, { try $0.servings(ofKey: key) }) else { return nil }
        return servings.filter { serving in
            // This machine's last report can be older than its configuration.
            let isOwnNginx = own != nil && serving.host == ServerReport.hostName && serving.site.service == nil
            guard serving.site.isInUse, !isOwnNginx else { return false }
            return !Set(serving.site.unusedNames ?? []).isSuperset(of: names.map(\.text))
        }.map(\.server).unique
    }
}
