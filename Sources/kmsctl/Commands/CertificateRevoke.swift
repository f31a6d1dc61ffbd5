// SPDX-License-Identifier: Apache-2.0
import ArgumentParser
import CommandSupport
import KMSAdmin
import KMSChains
import KMSSites
import OpenSSLCrypto

struct CertificateRevoke: ParsableCommand {
    static var configuration: CommandConfiguration {
        CommandConfiguration(
            commandName: "revoke", abstract: "Revoke a key's certificate at the ACME CA.",
            discussion: """
                The default is the current certificate, which the next renewal then replaces. To avoid an outage, \
                renew and deploy first, and revoke with --previous. Without lego's options after "--", kmsctl uses \
                /etc/kms-pkcs11/renew/KEY.conf.
                """)
    }

    enum Reason: String, WordArgument {
        case unspecified, keyCompromise, affiliationChanged, superseded, cessationOfOperation

        /// RFC 5280, section 5.3.1.
        var code: Int {
            switch self {
            case .unspecified: 0
            case .keyCompromise: 1
            case .affiliationChanged: 3
            case .superseded: 4
            case .cessationOfOperation: 5
            }
        }
    }

    @OptionGroup var options: ConnectionOptions
    @OptionGroup var choice: CertificateChoice
    @Option(help: "Reason for the CA.")
    var reason: Reason = .unspecified
    @Flag(help: "Do not ask for confirmation.")
    var yes: Bool = false
    @OptionGroup var directory: StateOption
    @Argument(parsing: .postTerminator, help: "Options for lego, as for `cert renew`.")
    var legoOptions: [String] = []

    func validate() throws { _ = try LegoOptions(legoOptions) }

    func run() throws {
        let name = choice.key
        guard !legoOptions.isEmpty else {
            return try Self.withUnitOptions(
                of: name,
                omitting: ["--domain", "--new-key", "--force", "--dry-run", "--metrics-file"]
            ).run()
        }
        let (chain, current) = try options.withKeyManager { (try choice.chain($0), try choice.store.read(name, $0)) }
        let isCurrent = chain.leaf.der == current?.leaf.der
        let state = try RenewalState(directory: directory.state, key: name)
        if !state.isRevoked(chain) {
            if !yes {
                let confirmation = Confirmation(verb: "revoke")
                try confirmation.requireTerminal()
                try confirmation.ask(
                    "Revoke the \(isCurrent ? "CURRENT" : "earlier") certificate for \(chain.names.text) (\(chain.summary))?"
                )
            }
            let lego = Lego(state: directory.state, options: try LegoOptions(legoOptions))
            try state.whileLocked {
                try lego.checkReady()
                try state.withScratchDirectory { try lego.revoke(chain, reason: reason.code, in: $0) }
                try state.markRevoked(chain)
            }
        }
        if reason == .keyCompromise, chain.publicKeyInfo == current?.publicKeyInfo {
            Output.note("the compromised key is still in use: run `kmsctl key rotate \(name.shellWord)`, and renew")
        } else if isCurrent {
            Output.note("the servers still use it: run `kmsctl cert renew \(name.shellWord)` now")
        }
        try Output.show(CertificateView(chain, key: name, event: "revoked"), asJSON: options.json) {
            Output.printable("\(name): serial \(chain.serial) is revoked")
        }
    }
}
