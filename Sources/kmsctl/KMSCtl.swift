import ArgumentParser
import CProcess
import CommandSupport
import Glibc
import KMSSites
import KMSSupport

/// The command line tool of the KMS. Commands parse, call `AdminClient` and print; one file per group of commands.
@main
struct KMSCtl: ParsableCommand {
    static var configuration: CommandConfiguration {
        CommandConfiguration(
            commandName: "kmsctl",
            abstract: "Set up a KMS for the PKCS#11 module, and diagnose problems.",
            discussion: """
                Log in as a user with `kmsctl login`, or act as an app with --api-key-file or FORTANIX_API_KEY.

                Environment:
                  KMSCTL_ENDPOINT              URL of the KMS
                  FORTANIX_API_ENDPOINT        used if KMSCTL_ENDPOINT is not set
                  KMSCTL_CA_FILE               CA certificate file for verifying the KMS
                  KMSCTL_SESSION               path of the session file
                  KMSCTL_PASSWORD              your password, for `login` and `password`
                  KMSCTL_CODE                  your TOTP or recovery code, for `login`
                  KMSCTL_OPTIONS_FILE          options file of a renewal or deployment unit
                  FORTANIX_API_KEY             API key of the app to act as
                  KMS_PKCS11_CONF              path of the module's configuration file
                  FORTANIX_PKCS11_CONFIG_PATH  used if KMS_PKCS11_CONF is not set

                Exit codes:
                  0   success
                  1   the KMS rejected the request
                  2   a local file, key or setting is unusable, or output cannot be written
                  3   the KMS is unreachable, untrusted or unavailable
                  4   you are not logged in, or the KMS rejected the credential
                  5   object not found
                  6   the ACME client obtained no usable certificate
                  64  usage error
                `kmsctl config check` and `kmsctl agent` use the codes of sysexits.h instead.
                """,
            version: version,
            subcommands: [
                LoginCommand.self, LogoutCommand.self, PasswordCommand.self, UserCommand.self, GroupCommand.self,
                AppCommand.self, ServerCommand.self, RenewerCommand.self, SiteCommand.self, NginxCommand.self,
                KeyCommand.self, CertificateCommand.self, PluginCommand.self, ApprovalCommand.self, AuditCommand.self,
                ConfigCommand.self,
                StatusCommand.self, DoctorCommand.self, AgentCommand.self,
            ])
    }

    /// The product's, which `kmsd --version` prints too.
    static var version: String { ProductVersion.text + String(cString: version_suffix()) }

    static func main() {
        Output.occupyStandardStreams()
        // A reader that goes away (`kmsctl … | head`) ends us quietly.
        signal(SIGPIPE, SIG_DFL)
        // What the module would tell of a connection is in the failure that the command ends with.
        Log.level = Environment.value("KMS_PKCS11_LOG").flatMap(Log.Level.init(name:)) ?? .off
        let arguments = Array(Environment.arguments.dropFirst())
        let root = VendorAgents.command(for: Environment.arguments.first ?? "") ?? KMSCtl.self
        do {
            // A mistake in a unit's file garbles the arguments, so it is reported first.
            if let path = Environment.value("KMSCTL_OPTIONS_FILE"), access(path, R_OK) == 0 {
                _ = try OptionsFile(path: path)
            }
            var command = try root.parseAsRoot(arguments)
            try command.run()
            try Output.check()
        } catch let failure as CommandFailure {
            Output.report(failure, asJSON: arguments.contains("--json"))
            end(failure.code.exit.command.status)
        } catch {
            root.conclude(error, asJSON: arguments.contains("--json"))
        }
    }
}

extension ParsableCommand {
    /// What ArgumentParser has to say: help, version, wrong usage; or the exit code of a command that has said it all.
    fileprivate static func conclude(_ error: any Error, asJSON: Bool) -> Never {
        let code = exitCode(for: error)
        let text = fullMessage(for: error)
        let redacted = Redaction.usageError(message(for: error), arguments: Array(Environment.arguments.dropFirst()))
        if asJSON, code == .validationFailure {
            Output.report(usage: redacted)
        } else if code == .validationFailure, redacted != message(for: error) {
            Output.write("Error: \(redacted).\n")
        } else if code.isSuccess {
            Output.print(text)
        } else if !text.isEmpty {
            Output.write(text + "\n")
        }
        do {
            try Output.check()
        } catch {
            Output.report(error, asJSON: asJSON)
            end(error.code.exit.command.status)
        }
        end(code.rawValue)
    }
}

/// Inside the command `exit` is ArgumentParser's.
private func end(_ code: Int32) -> Never { exit(code) }
