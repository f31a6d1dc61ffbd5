import ArgumentParser
import KMSAdmin
import KMSAgents

/// `kmsctl agent ephemeral`: keys and certificates that are made for a short time.
struct AgentEphemeral: ParsableCommand {
    static var configuration: CommandConfiguration {
        CommandConfiguration(
            commandName: "ephemeral", abstract: "Issue short-lived keys and certificates, and load them into NGINX.",
            discussion: """
                The KMS generates a key, and its x509-ca plugin issues a certificate with the host as subject \
                alternative name. The KMS keeps no copy of the key. Each run creates a new key and certificate. With \
                --watch, the agent renews them after two thirds of their lifetime.

                \(AgentCommand.exitCodes)
                """)
    }

    @Argument(help: ArgumentHelp("Name of the NGINX Plus key-value zone. Omit it with --output.", valueName: "store"))
    var zone: String?
    @Option(help: "Name or ID of the plugin.")
    var plugin: String
    @Option(
        name: .customLong("host"),
        help: ArgumentHelp("Server name (SNI). Can be repeated.", valueName: "host"),
        transform: HostName.argument)
    var hosts: [String]
    @OptionGroup var issuer: IssuerOptions
    @Option(help: ArgumentHelp("Name of the CA's private key in the KMS.", valueName: "name"))
    var issuerKey: String
    @Option(help: ArgumentHelp("Name of the CA's certificate in the KMS.", valueName: "name"))
    var issuerCertificate: String
    @OptionGroup var options: AgentOptions

    func validate() throws {
        try options.checkDestination(zone)
        guard !hosts.isEmpty else { throw ValidationError("Specify at least one --host.") }
        guard Set(hosts).count == hosts.count else { throw ValidationError("The same --host is specified twice.") }
    }

    func run() throws {
        try Agent.run(options, zone: zone) { rules in
            EphemeralSource(
                issuer.order(hosts: hosts, plugin: plugin, key: issuerKey, certificate: issuerCertificate),
                rules: rules, isWatching: options.watch)
        }
    }
}

/// What is issued.
struct IssuerOptions: ParsableArguments {
    @Option(help: ArgumentHelp("Validity period of each certificate.", valueName: "seconds"))
    var lifetime: Int = 86_400
    @Option(help: ArgumentHelp("Key type: RSA 2048 or EC P-256.", valueName: "type"))
    var type = EphemeralKey.KeyType.rsa
    @Option(
        help: ArgumentHelp(
            "Name of an intermediate certificate above the issuing CA. Repeat in order toward the"
                + " root, and omit the root.", valueName: "name"))
    var chain: [String] = []
    @Flag(help: "Generate a stored key and delete it after export, even if the KMS supports transient keys.")
    var storedKey = false

    func validate() throws {
        guard (1...31_536_000).contains(lifetime) else {
            throw ValidationError("--lifetime must be from 1 to 31536000 seconds.")
        }
    }

    func order(hosts: [String], plugin: String, key: String, certificate: String) -> EphemeralSource.Order {
        EphemeralSource.Order(
            hosts: hosts, plugin: plugin, issuerKey: key, issuerCertificate: certificate, chain: chain,
            lifetime: lifetime, keyType: type, storesKey: storedKey)
    }
}

extension EphemeralKey.KeyType: WordArgument {}
