import ArgumentParser

/// Brings TLS keys and certificates from the KMS to NGINX.
struct AgentCommand: ParsableCommand {
    static var configuration: CommandConfiguration {
        CommandConfiguration(
            commandName: "agent", abstract: "Deliver certificates and keys from the KMS to NGINX.",
            discussion: """
                With deploy, the private key stays in the KMS. keyval and ephemeral export it into NGINX's memory.

                These two replace an entry in NGINX only if the new certificate matches the key and the host name, is \
                currently valid, allows TLS server authentication, and has a correctly ordered chain. Otherwise they \
                keep the old entry.

                \(exitCodes)
                """,
            subcommands: [AgentDeploy.self, AgentKeyval.self, AgentEphemeral.self])
    }

    static var exitCodes: String {
        """
        Exit codes (from sysexits.h; the first failure determines the code):
          0   success, or --watch was stopped by SIGTERM or SIGINT
          64  usage error
          65  unusable key or certificate: mismatch, expired, wrong host, bad chain
          66  object or plugin not found in the KMS
          69  the KMS or NGINX is unreachable or unavailable
          73  the --output directory is unwritable, is not on tmpfs, or has other files
          74  standard output cannot be written (not with --watch)
          75  interrupted, or another agent is writing; try again
          76  invalid response from the KMS or NGINX
          77  permission denied: API key rejected, key not exportable, API read-only
          78  invalid option, hosts file or NGINX configuration
        """
    }
}
