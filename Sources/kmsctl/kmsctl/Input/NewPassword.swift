import ArgumentParser
import CommandSupport
import KMSSupport

/// A password that is about to be set, by everything that sets one.
struct NewPassword: ParsableArguments {
    @Option(help: ArgumentHelp("File with the new password (- for standard input).", valueName: "file"))
    var passwordFile: String?

    func read(for email: String) throws -> Secret {
        if let passwordFile { return try SecretInput.file(passwordFile, what: "the password") }
        guard let first = Terminal.askSecret("New password of \(Output.printable(email)): "), !first.isEmpty,
            let second = Terminal.askSecret("Repeat it: ")
        else {
            throw CommandFailure(
                .input, "no password was given", remedy: "Specify --password-file FILE, or run this on a terminal.")
        }
        guard first.equals(second) else { throw CommandFailure(.input, "the two passwords differ") }
        return first
    }
}
