// SPDX-License-Identifier: Apache-2.0
import ArgumentParser
import CommandSupport
import KMSAdmin
import KMSChains
import KMSClient
import KMSSites

struct CertificateRenew: ParsableCommand {
    static var configuration: CommandConfiguration {
        CommandConfiguration(
            commandName: "renew", abstract: "Obtain a certificate by ACME when one is due, and store it in the KMS.",
            discussion: """
                kmsctl creates the CSR and runs the ACME client lego with the options after "--". Without them, it \
                uses those of the adopted site, or /etc/kms-pkcs11/renew/KEY.conf. \
                A certificate is due when the CA suggests it, or else after two \
                thirds of its lifetime. It is also due if it lacks a --domain, if the ACME server has changed, or if \
                the key has none. For example:

                  kmsctl cert renew www-example-com --domain www.example.com -- --email me@example.com --accept-tos --http
                """)
    }

    @OptionGroup var options: ConnectionOptions
    @Argument(help: "Name of the private key.")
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
        let subject = try CertificateSubject(
            key: key, site, chainFile: store.chainFile, state: directory.state, options,
            needsCA: legoOptions.isEmpty && !Self.hasUnit(for: key))
        if !legoOptions.isEmpty { return try run(renewal(of: subject), subject) }
        if let renewer = subject.groupRenewer {
            guard !newKey else {
                throw ValidationError("For a new key, run `kmsctl site rotate \(subject.key.shellWord)`.")
            }
            return try renewer.withRenewal(ofKey: subject.key, settings, isTest: dryRun) { try run($0, subject) }
        }
        if let failure = subject.lackOfAccount { throw failure }
        if let site = subject.site, site.isRenewedBySync {
            guard !newKey, subject.stateDirectory == site.stateDirectory,
                subject.store.chainFile == site.store?.chainFile
            else {
                let slot: Configuration.Slot = try options.asModule(slot: site.slot).target(for: .module).slot
                throw ValidationError(
                    "An adopted site takes neither --new-key, --state nor --chain-file. For a new key, as the"
                        + " administrator, \(slot.remedies.newKey(for: subject.key)).")
            }
            return try subject.renewer().withRenewal(
                of: site, settings, isTest: dryRun, connect: { try subject.connect(.write) }
            ) { try run($0, subject) }
        }
        if let site = subject.site, !Self.hasUnit(for: subject.key) {
            throw CommandFailure(
                .input, "this machine does not renew \(site.title)", remedy: site.notRenewedBySync.remedy)
        }
        try Self.withUnitOptions(of: subject.key, omitting: domains.names.isEmpty ? [] : ["--domain"]).run()
    }

    private var settings: Renewal.Options {
        var settings = Renewal.Options()
        settings.names = domains.names
        settings.rotatesKey = newKey
        settings.isForced = force
        settings.allowsDowngrade = downgrade.allowDowngrade
        return settings
    }

    /// A renewal with the lego options of the command line.
    private func renewal(of subject: CertificateSubject) throws -> Renewal {
        let lego = try LegoOptions(legoOptions)
        let scope = [options.slot, subject.store.chainFile.map(Target.absolute)]
        let renewal = Renewal(
            key: subject.key, options: settings, store: subject.store,
            acme: Lego(state: subject.stateDirectory, options: dryRun ? lego.forDryRun : lego),
            state: try RenewalState(directory: subject.stateDirectory, key: subject.key, scope: scope),
            rules: try CertificateRules(), connect: { try subject.connect(.write) })
        renewal.kmsTime = { try? options.target(for: .keys).serverTime() }
        return renewal
    }

    private func run(_ renewal: Renewal, _ subject: CertificateSubject) throws {
        let key = subject.key
        guard !dryRun else {
            let (chain, problem) = try renewal.dryRun()
            if let problem, !downgrade.allowDowngrade {
                Output.note(
                    "a real run with \(renewal.server) would not store it: \(problem.message). This is normal for a staging CA"
                )
            }
            return try Output.show(CertificateView(chain, key: key, event: "tested"), asJSON: options.json) {
                Output.printable(
                    "\(key): the dry run obtained a certificate for \(chain.names.text); nothing was stored")
            }
        }
        if !options.json { renewal.onRotation = { Output.note("rotated \"\(key)\"; the old key stays usable") } }
        try report.run(metrics: "kms_renewal", key: key, asJSON: options.json, chain: { renewal.current }) {
            let isRenewed = try renewal.run()
            // The deployment makes this check afterwards. A renewer's machine has no slot.
            if !subject.isServedHere, subject.groupRenewer == nil {
                try FallbackSlot(of: options.target(for: .keys).slot, options)?.check(renewal.current, ofKey: key)
            }
            return RunReport.Event(name: isRenewed ? "renewed" : "unchanged")
        }
        try subject.deploy(allowsDowngrade: downgrade.allowDowngrade)
    }
}
