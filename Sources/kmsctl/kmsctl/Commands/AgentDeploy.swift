// SPDX-License-Identifier: Apache-2.0
import ArgumentParser
import CommandSupport
import KMSAdmin
import KMSAgents
import KMSChains
import KMSNginx
import KMSServing
import KMSSites

struct AgentDeploy: ParsableCommand {
    static var configuration: CommandConfiguration {
        CommandConfiguration(
            commandName: "deploy", abstract: "Install a key's current chain and key reference, and reload NGINX.",
            discussion: """
                The private key stays in the KMS. Use the --output file for both ssl_certificate and \
                ssl_certificate_key. If the configuration test fails, the agent restores the previous file. It \
                refuses a chain that serves fewer clients, and confirms by a handshake what is served. It uses \
                the module's credential, and needs only permission to read the key and to sign.

                Exit codes (from sysexits.h):
                  0   success
                  64  usage error
                  65  unusable key or chain, or a downgrade
                  66  key or certificate not found
                  69  the KMS is unavailable, or the chain is not served
                  73  the --output file cannot be written
                  76  invalid response from the KMS
                  77  permission denied
                  78  invalid setting, failed configuration test, or unused file
                """)
    }

    @OptionGroup var options: ConnectionOptions
    @Argument(help: "Name of the private key.")
    var key: String
    @Option(help: ArgumentHelp("File for the key reference and the chain.", valueName: "file"))
    var output: String
    @Option(help: ArgumentHelp("Shell command that tests the server's configuration.", valueName: "command"))
    var testCommand: String = "nginx -t -q"
    @Option(help: ArgumentHelp("Shell command that reloads the server.", valueName: "command"))
    var reloadCommand: String = "nginx -s reload"
    @Option(
        help: ArgumentHelp(
            "NGINX's main configuration file. Default: the -c of the commands, or NGINX's own.", valueName: "file"))
    var nginxConf: String?
    @Option(
        help: ArgumentHelp("Address for the handshake. Default: from NGINX's configuration.", valueName: "host:port"))
    var connect: String?
    @Flag(help: "Do not confirm that the chain is served.")
    var noConfirm: Bool = false
    @OptionGroup var downgrade: DowngradeOption
    @OptionGroup var store: ChainFileOption
    @OptionGroup var report: RunReport

    func validate() throws {
        try PrivateFile.validate(output, option: "--output")
        if let connect, SocketAddress(connect) == nil {
            throw ValidationError("--connect must be a known host and a port, such as 127.0.0.1:443.")
        }
    }

    func run() throws {
        var server = WebServer(test: testCommand, reload: reloadCommand)
        (server.nginxConfiguration, server.address, server.confirms) = (
            nginxConf, connect.flatMap(SocketAddress.init(_:)), !noConfirm
        )
        let deployment = Deployment(
            key: key, store: ChainStore(file: store.chainFile), output: output, server: server,
            rules: try CertificateRules(), connect: { try options.connect(for: .module) })
        deployment.allowsDowngrade = downgrade.allowDowngrade
        deployment.isReplacedHere = InstalledSite.hasReplaced
        do {
            try report.run(metrics: "kms_deploy", key: key, asJSON: options.json, chain: { deployment.served }) {
                let outcome = try deployment.run()
                try FallbackSlot(of: options.target(for: .module).slot, options)?
                    .check(deployment.served, ofKey: deployment.keyName)
                return outcome == .unchanged
                    ? .init(name: "unchanged") : .init(name: "deployed", isServed: outcome == .deployed)
            }
        } catch {
            let failure = CommandFailure(error)
            try AgentEvent(failure, nil, output).show(asJSON: options.json)
            throw ExitCode(failure.code.exit.agent.status)
        }
    }
}
