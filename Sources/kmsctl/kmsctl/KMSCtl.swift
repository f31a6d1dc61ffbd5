import ArgumentParser
import CProcess
import CVersion
import CommandSupport
import Glibc
import KMSSupport

/// The command line tool of the KMS. Commands parse, call `AdminClient` and print; one file per group of commands.
@main
struct KMSCtl: ParsableCommand {
    static var configuration: CommandConfiguration {
        CommandConfiguration(
            commandName: "kmsctl",
            abstract: "Keep private keys in a key management service (KMS).",
            version: version,
            subcommands: [
                LoginCommand.self, LogoutCommand.self, PasswordCommand.self, UserCommand.self, GroupCommand.self,
                AppCommand.self, ServerCommand.self, RenewerCommand.self, SiteCommand.self, NginxCommand.self,
                ServiceCommand.self,
                KeyCommand.self, CertificateCommand.self, AuthorityCommand.self, PluginCommand.self,
                ApprovalCommand.self, AuditCommand.self,
                ConfigCommand.self,
                StatusCommand.self, DoctorCommand.self, AgentCommand.self,
            ])
    }

    /// The product's, which `kmsd --version` prints too.
    static var version: String { ProductVersion.text + String(cString: version_suffix()) }

    static func main() {
        Output.occupyStandardStreams()
        CoreDumps.disable()
        // In a hardened unit, libdispatch logs to syslog that it cannot raise the priority of its threads.
        setenv("LIBDISPATCH_LOG", "NO", 0)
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
            if root == KMSCtl.self {
                if let page = HelpPages.page(for: arguments) { throw CleanExit.message(page) }
                if let unknown = UnknownCommand(arguments) { refuse(unknown, arguments) }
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

    private static func refuse(_ command: UnknownCommand, _ arguments: [String]) -> Never {
        let message = Redaction.usageError(command.message, arguments: arguments)
        if arguments.contains("--json") {
            Output.report(usage: message)
        } else {
            Output.write("Error: \(Output.printable(message))\n")
        }
        end(ExitCode.validationFailure.rawValue)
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
            Output.write(text + "\n" + CertbotOptions.hint(for: Array(Environment.arguments.dropFirst())))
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
