import ArgumentParser
import KMSAdmin
import KMSAgents

/// `kmsctl agent keyval`: keys and certificates that are kept in the KMS.
struct AgentKeyval: ParsableCommand {
    static var configuration: CommandConfiguration {
        CommandConfiguration(
            commandName: "keyval", abstract: "Load stored keys and certificates from the KMS into NGINX.",
            discussion: """
                The API key is read from --api-key-file or FORTANIX_API_KEY; otherwise kmsctl prompts for it. The app \
                needs the EXPORT permission in the group, and the key must be exportable.

                \(AgentCommand.exitCodes)
                """)
    }

    @Argument(help: ArgumentHelp("Name of the NGINX Plus key-value zone. Omit it with --output.", valueName: "store"))
    var zone: String?
    // An array, so that a second one is an error and does not replace the first.
    @Option(
        name: .customLong("host"), help: ArgumentHelp("Server name (SNI).", valueName: "host"),
        transform: HostName.argument)
    var hosts: [String] = []
    @Option(help: ArgumentHelp("Name of the private key in the KMS.", valueName: "name"))
    var key: String?
    @Option(help: ArgumentHelp("Name of the certificate in the KMS.", valueName: "name"))
    var certificate: String?
    @Option(
        help: ArgumentHelp(
            "Name of an intermediate certificate. Repeat in order toward the root, and omit the root.",
            valueName: "name"))
    var chain: [String] = []
    @Option(
        help: ArgumentHelp(
            "TOML file with one [[host]] table per host (name, key, certificate, chain). Replaces --host, --key,"
                + " --certificate and --chain.", valueName: "file")
    )
    var hostsFile: String?
    @OptionGroup var options: AgentOptions

    func validate() throws {
        try options.checkDestination(zone)
        guard hosts.count <= 1 else {
            throw ValidationError("--host is given \(hosts.count) times. For several hosts, use --hosts-file.")
        }
        let isOne = !hosts.isEmpty && key != nil && certificate != nil
        let isNone = hosts.isEmpty && key == nil && certificate == nil && chain.isEmpty
        guard hostsFile == nil ? isOne : isNone else {
            throw ValidationError("Specify --host, --key and --certificate, or --hosts-file.")
        }
    }

    func run() throws {
        try Agent.run(options, zone: zone) { rules in
            StoredSource(rules: rules) {
                if let hostsFile { return try HostList.read(hostsFile) }
                guard let host = hosts.first, let key, let certificate else { return [] }
                return [HostObjects(host: host, key: key, certificate: certificate, chain: chain)]
            }
        }
    }
}
