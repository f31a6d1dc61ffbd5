// SPDX-License-Identifier: Apache-2.0
import ArgumentParser
import CommandSupport
import KMSAdmin
import KMSChains
import KMSClient
import KMSRenewal
import KMSServing
import KMSSupport

struct CertificateRenew: ParsableCommand {
    static var configuration: CommandConfiguration {
        CommandConfiguration(
            commandName: "renew", abstract: "Obtain a certificate by ACME when one is due, and store it in the KMS.",
            discussion: """
                To renew a site now, use `kmsctl site renew NAME`. This command also serves keys without a site.

                kmsctl creates the CSR and runs the ACME client lego with the options after "--". Without them, it \
                uses those of the adopted site. \
                A certificate is due when the CA suggests it, or else after two \
                thirds of its lifetime. It is also due if it lacks a --domain, if the ACME server has changed, or if \
                the key has none. For example:

                  kmsctl cert renew www-example-com --domain www.example.com -- --email me@example.com --accept-tos --http
                """)
    }

    @OptionGroup var options: ConnectionOptions
    @Argument(help: "Name of the private key, or a site's domain.")
    var key: String?
    @OptionGroup var site: CertificateSiteOption
    @OptionGroup var domains: DomainOptions
    @Flag(
        help:
            "Rotate the key for each renewal. Without --chain-file, the old key is retired 30 days after its certificate expires."
    )
    var newKey: Bool = false
    @Flag(help: "Renew even if the certificate is not due.")
    var force: Bool = false
    @Flag(help: "Order and check a certificate, but rotate and store nothing. With Let's Encrypt, use its staging CA.")
    var dryRun: Bool = false
    @OptionGroup var downgrade: DowngradeOption
    @OptionGroup var directory: StateOption
    @OptionGroup var store: ChainFileOption
    @OptionGroup var report: RunReport
    @Argument(parsing: .postTerminator, help: "Options for lego.")
    var legoOptions: [String] = []

    func validate() throws {
        try site.validate(key: key)
        _ = try LegoOptions(legoOptions)
    }

    func run() throws {
        let hasOwnOptions = !legoOptions.isEmpty
        let subject = try CertificateSubject(
            for: .change, key: key, site, chainFile: store.chainFile, state: directory.state, options,
            needsCA: !hasOwnOptions,
            isKey: hasOwnOptions)
        let order = RenewalOrder(subject: subject, settings: settings, isTest: dryRun, options: options, report: report)
        if !legoOptions.isEmpty { return try order.run(subject.job(with: legoOptions)) }
        guard let job = try subject.job() else { throw subject.lackOfJob }
        try checkOptions(of: subject)
        try order.run(job)
    }

    /// Refuses what the site's timer would not do.
    private func checkOptions(of subject: CertificateSubject) throws {
        guard let site = subject.site, site.isSelfRenewed else {
            if newKey { throw ValidationError("For a new key, run `kmsctl site rotate \(subject.key.shellWord)`.") }
            return
        }
        guard
            newKey || subject.stateDirectory != site.stateDirectory || subject.store.chainFile != site.store?.chainFile
        else { return }
        let slot = try options.asModule(slot: site.slot).target(for: .module).slot
        throw ValidationError(
            "An adopted site takes neither --new-key, --state nor --chain-file. For a new key, as the"
                + " administrator, \(slot.remedies.newKey(for: subject.key)).")
    }

    private var settings: Renewal.Options {
        var settings = Renewal.Options()
        settings.names = domains.names
        settings.rotatesKey = newKey
        settings.isForced = force
        settings.allowsDowngrade = downgrade.allowDowngrade
        return settings
    }
}
