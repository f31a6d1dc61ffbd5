// SPDX-License-Identifier: Apache-2.0
import ArgumentParser
import CommandSupport
import KMSAdmin
import KMSChains
import KMSSites

struct CertificateRenew: ParsableCommand {
    static var configuration: CommandConfiguration {
        CommandConfiguration(
            commandName: "renew", abstract: "Obtain a certificate by ACME when one is due, and store it in the KMS.",
            discussion: """
                kmsctl creates the CSR and runs the ACME client lego with the options after "--". Without them, it \
                uses /etc/kms-pkcs11/renew/KEY.conf. A certificate is due when the CA suggests it, or else after two \
                thirds of its lifetime. It is also due if it lacks a --domain, if the ACME server has changed, or if \
                the key has none. For example:

                  kmsctl cert renew www-example-com --domain www.example.com -- --email me@example.com --accept-tos --http
                """)
    }

    @OptionGroup var options: ConnectionOptions
    @Argument(help: "Name of the private key.")
    var key: String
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

    func validate() throws { _ = try LegoOptions(legoOptions) }

    func run() throws {
        guard !legoOptions.isEmpty else {
            return try Self.withUnitOptions(of: key, omitting: domains.names.isEmpty ? [] : ["--domain"]).run()
        }
        var settings = Renewal.Options()
        (settings.names, settings.rotatesKey) = (domains.names, newKey)
        (settings.isForced, settings.allowsDowngrade) = (force, downgrade.allowDowngrade)
        let lego = try LegoOptions(legoOptions)
        let renewal = Renewal(
            key: key, options: settings, store: ChainStore(file: store.chainFile),
            acme: Lego(state: directory.state, options: dryRun ? lego.forDryRun : lego),
            state: try RenewalState(
                directory: directory.state, key: key, scope: [options.slot, store.chainFile.map(Target.absolute)]),
            rules: try CertificateRules(), connect: { try options.connect(for: .keys) })
        guard !dryRun else {
            let (chain, problem) = try renewal.dryRun()
            if let problem, !downgrade.allowDowngrade {
                Output.note(
                    "a real run with \(lego.forDryRun.server) would not store it: \(problem.message). This is normal for a staging CA"
                )
            }
            return try Output.show(CertificateView(chain, key: key, event: "tested"), asJSON: options.json) {
                Output.printable(
                    "\(key): the dry run obtained a certificate for \(chain.names.text); nothing was stored")
            }
        }
        renewal.kmsTime = { try? options.target(for: .keys).serverTime() }
        if !options.json { renewal.onRotation = { Output.note("rotated \"\(key)\"; the old key stays usable") } }
        try report.run(metrics: "kms_renewal", key: key, asJSON: options.json, chain: { renewal.current }) {
            let isRenewed = try renewal.run()
            try FallbackSlot(of: options.target(for: .keys).slot, options)?.check(renewal.current, ofKey: key)
            return RunReport.Event(name: isRenewed ? "renewed" : "unchanged")
        }
    }
}
