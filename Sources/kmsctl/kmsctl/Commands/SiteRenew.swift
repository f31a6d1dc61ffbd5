// SPDX-License-Identifier: Apache-2.0
import ArgumentParser
import CommandSupport
import KMSAdmin
import KMSChains
import KMSFleet
import KMSSites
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
        if !subject.isRenewedByLocalRenewer, let unit = try subject.site?.unitOptions {
            settings.names = try unit.values(of: "--domain").map(DomainOptions.parse)
            settings.rotatesKey = unit.words("KMSCTL_OPTIONS").contains("--new-key")
        }
        guard !drop.isEmpty else { return settings }
        if let kept = drop.first(where: settings.names.contains) {
            throw CommandFailure(
                .refused, "the site's timer would add \(kept.text) again",
                remedy: "First remove its --domain from \(SiteUnits.renewalFile(of: subject.key)).")
        }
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
        return settings
    }
}
