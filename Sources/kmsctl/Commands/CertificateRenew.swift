// SPDX-License-Identifier: Apache-2.0
import ArgumentParser
import CommandSupport
import KMSAdmin
import KMSAgents

struct CertificateRenew: ParsableCommand {
    static var configuration: CommandConfiguration {
        CommandConfiguration(
            commandName: "renew", abstract: "Obtain a certificate by ACME when one is due, and store it in the KMS.",
            discussion: """
                kmsctl creates the CSR and runs the ACME client lego with the options after "--". A certificate is due \
                after two thirds of its lifetime, if it lacks a --domain, or if the key has none. For example:

                  kmsctl cert renew www --domain example.com -- --email me@example.com --accept-tos --http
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
    @Option(help: ArgumentHelp("Directory for lego's ACME account.", valueName: "directory"))
    var state: String = "/var/lib/kms-renew"
    @OptionGroup var store: ChainFileOption
    @OptionGroup var report: RunReport
    @Argument(parsing: .postTerminator, help: "Options for lego.")
    var legoOptions: [String] = []

    func validate() throws {
        guard !state.isEmpty else { throw ValidationError("The --state path is empty.") }
        try Lego.validate(legoOptions)
    }

    func run() throws {
        let renewal = Renewal(
            key: key, names: domains.names, rotatesKey: newKey, isForced: force,
            store: ChainStore(file: store.chainFile), acme: Lego(directory: state, options: legoOptions),
            rules: try CertificateRules(), connect: { try options.connect(for: .keys) })
        if !options.json { renewal.onRotation = { Output.note("rotated \"\(key)\"; the old key stays usable") } }
        try report.run(metrics: "kms_renewal", key: key, asJSON: options.json, expiry: { renewal.current?.expiry }) {
            try renewal.run() ? "renewed" : "unchanged"
        }
    }
}
