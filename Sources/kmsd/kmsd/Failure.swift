import ArgumentParser
import Glibc
import KMSServer
import KMSStore
import KMSSupport

/// How the program ends when it does not do what it was asked for: one sentence and an exit code of `sysexits.h`.
enum Failure {
    static func end(with error: any Error) -> Never {
        switch error {
        case let error as StartError:
            Output.complain(error.description)
            exit(error.cause.rawValue)
        case let error as SettingError:
            Output.complain(error.description)
            exit(StartError.Cause.configuration.rawValue)
        case is CleanExit, is ExitCode:
            KMSD.exit(withError: error)
        default:
            guard KMSD.exitCode(for: error) == .validationFailure else {
                // Help and version are "errors" of the parser's own that end well.
                if KMSD.exitCode(for: error) == .success { KMSD.exit(withError: error) }
                Output.complain("internal error: \(error)")
                exit(StartError.Cause.software.rawValue)
            }
            let text = Redaction.usageError(message(for: error), arguments: Array(KMSD.arguments.dropFirst()))
                .split(whereSeparator: \.isNewline).joined(separator: " ")
            Output.complain("\(text); \(help)")
            exit(StartError.Cause.usage.rawValue)
        }
    }

    /// `--master-key` takes a kind of key, but its name invites the passphrase itself.
    private static func message(for error: any Error) -> String {
        let text = KMSD.message(for: error)
        let ends = ["--master-key", "--new-master-key"].compactMap { text.firstRange(of: " is invalid for '\($0) ") }
        return ends.first.map { "The value \(Redaction.hiddenValue)\(text[$0.lowerBound...])" } ?? text
    }

    /// The help of the command that was typed, or else all commands.
    private static var help: String {
        let names = KMSD.commandNames
        if let name = KMSD.arguments.dropFirst().first, names.contains(name) { return "see: kmsd \(name) --help" }
        return "the commands are \(names.joined(separator: ", ")); see: kmsd --help"
    }
}
