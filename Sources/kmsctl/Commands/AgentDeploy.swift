// SPDX-License-Identifier: Apache-2.0
import ArgumentParser
import CommandSupport
import KMSAdmin
import KMSAgents

struct AgentDeploy: ParsableCommand {
    static var configuration: CommandConfiguration {
        CommandConfiguration(
            commandName: "deploy", abstract: "Install a key's current chain and key reference, and reload NGINX.",
            discussion: """
                The private key stays in the KMS. Use the --output file for both ssl_certificate and \
                ssl_certificate_key. If the configuration test fails, the agent restores the previous file. It uses \
                the module's credential, and needs only permission to read the key and to sign.

                Exit codes (from sysexits.h):
                  0   success
                  64  usage error
                  65  unusable key or chain
                  66  key or certificate not found
                  69  the KMS is unavailable, or the reload failed
                  73  the --output file cannot be written
                  76  invalid response from the KMS
                  77  permission denied
                  78  invalid setting, or the configuration test failed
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
    @OptionGroup var store: ChainFileOption
    @OptionGroup var report: RunReport

    func validate() throws { try PrivateFile.validate(output, option: "--output") }

    func run() throws {
        let deployment = Deployment(
            key: key, store: ChainStore(file: store.chainFile), output: output, commands: (testCommand, reloadCommand),
            rules: try CertificateRules(), connect: { try options.connect(for: .module) })
        do {
            try report.run(
                metrics: "kms_deploy", key: key, asJSON: options.json, expiry: { deployment.served?.expiry }
            ) { try deployment.run() ? "deployed" : "unchanged" }
        } catch {
            let failure = CommandFailure(error)
            try AgentEvent(failure, nil, output).show(asJSON: options.json)
            throw ExitCode(failure.code.exit.agent.status)
        }
    }
}
