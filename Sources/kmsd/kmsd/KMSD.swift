import ArgumentParser
import CProcess
import CVersion
import Glibc
import KMSServer
import KMSStore
import KMSSupport

/// The embedded KMS as a program.
@main
struct KMSD: AsyncParsableCommand {
    static var configuration: CommandConfiguration {
        CommandConfiguration(
            commandName: "kmsd", abstract: "A small key management server compatible with the Fortanix DSM REST API.",
            version: Server.version + String(cString: version_suffix()),
            subcommands: [
                Init.self, Serve.self, BackupCommand.self, TestBackup.self, RestoreCommand.self, VerifyCommand.self,
                RotateMasterKey.self, ChangePassphrase.self, ResetPassword.self, ResetTOTP.self, ArchiveLog.self,
                AllowExport.self, RotateTLSKey.self,
            ])
    }

    static func main() async {
        // Whatever this process creates is for its user alone.
        umask(0o077)
        CoreDumps.disable()
        // Unless kmsd runs as root, libdispatch logs to syslog that it cannot raise the priority of its threads.
        setenv("LIBDISPATCH_LOG", "NO", 0)
        do {
            try refuseUnknownCommand()
            var command = try parseAsRoot(Array(arguments.dropFirst()))
            try KMSDatabase.requireSupportedSQLite()
            if var asynchronous = command as? any AsyncParsableCommand {
                try await asynchronous.run()
            } else {
                try command.run()
            }
        } catch {
            Failure.end(with: error)
        }
    }

    static var commandNames: [String] { configuration.subcommands.compactMap { $0._commandName } }

    /// For `kmsd help WORD` and `kmsd WORD --help`, the parser would show the general help, and succeed.
    private static func refuseUnknownCommand() throws {
        guard let word = arguments.dropFirst().first(where: { $0 != "help" }), !word.hasPrefix("-") else { return }
        guard commandNames.contains(word) else { throw ValidationError("Unexpected argument '\(word)'") }
    }

    /// What the program was started with, its name first. `CommandLine` knows nothing where there is no /proc.
    static var arguments: [String] {
        (0..<program_argument_count()).map { String(cString: program_argument($0)) }
    }

    /// `kmsd` alone.
    func run() throws {
        throw ValidationError("no command given: run kmsd init to create a data directory, then kmsd serve")
    }
}
