import ArgumentParser
import CommandSupport
import KMSAdmin

/// What all agents take: where entries go, and how often.
package struct AgentOptions: ParsableArguments {
    @OptionGroup package var connection: ConnectionOptions

    @Option(
        help: ArgumentHelp(
            "URL of the NGINX Plus API. http:// is allowed only for loopback addresses. Default: KMSCTL_NGINX_API, or"
                + " else http://127.0.0.1:8443.",
            valueName: "url"))
    var nginx: String?
    @Option(help: ArgumentHelp("CA certificate file for verifying the NGINX Plus API.", valueName: "file"))
    var nginxCaFile: String?
    @Option(
        help: ArgumentHelp(
            "Write HOST.crt and HOST.key under this directory instead of to a key-value zone. The directory must"
                + " be in memory (tmpfs).",
            valueName: "directory"))
    package var output: String?
    @Option(
        help: ArgumentHelp(
            "Unix group (name or GID) that can read the files, usually the group of the NGINX workers. Default: keep"
                + " the directory's group access.",
            valueName: "group"))
    package var group: String?
    @Flag(help: "Allow an --output directory on disk.")
    var allowDisk = false
    @Flag(help: "Keep loading, renewing and removing entries until SIGTERM. SIGHUP polls immediately.")
    package var watch = false
    @Option(help: ArgumentHelp("Polling interval for --watch.", valueName: "seconds"))
    var interval: Int = 300
    @Flag(help: "Report what the agent would do, and change nothing.")
    var dryRun = false
    @Flag(help: "Accept certificates with the host name only in the common name (CN). Browsers reject them.")
    package var acceptCommonName = false

    package init() {}

    package func validate() throws {
        guard (1...86_400).contains(interval) else {
            throw ValidationError("--interval must be from 1 to 86400 seconds.")
        }
        guard output?.isEmpty != true else { throw ValidationError("The --output path is empty.") }
        guard output != nil || (group == nil && !allowDisk) else {
            throw ValidationError("--group and --allow-disk require --output.")
        }
    }

    /// - Parameter zone: of NGINX Plus; nil: --output.
    package func store(zone: String?) throws -> any EntryStore {
        if let output {
            return FolderStore(
                try OutputFolder(output, group: group, allowsDisk: allowDisk), isDryRun: dryRun)
        }
        let address = nginx ?? Environment.value("KMSCTL_NGINX_API") ?? "http://127.0.0.1:8443"
        return KeyvalStore(
            zone: zone ?? "", api: try NginxAPI(address, caFile: nginxCaFile, timeout: connection.timeout))
    }

    /// The name of the zone that the user gave, checked against --output.
    package func checkDestination(_ zone: String?) throws {
        guard (zone == nil) != (output == nil) else {
            throw ValidationError("Specify either the name of NGINX's key-value store or --output DIRECTORY.")
        }
        guard zone?.isEmpty != true else { throw ValidationError("The name of the key-value store is empty.") }
    }
}
