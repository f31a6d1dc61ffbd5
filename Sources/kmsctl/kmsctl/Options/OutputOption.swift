import ArgumentParser
import CommandSupport
import Glibc

/// Where a command writes what it is for.
struct OutputOption: ParsableArguments {
    @Option(help: ArgumentHelp("Write to this file (mode 0600) instead of standard output.", valueName: "file"))
    var output: String?

    /// Before something is done that cannot be taken back.
    func check() throws { if let output, output != "-" { try PrivateFile.checkPlace(output) } }

    /// nil: standard output, also by its names in /dev.
    func file() throws -> String? {
        guard let output, output != "-" else { return nil }
        return try PrivateFile.place(of: output) == .standard(STDOUT_FILENO) ? nil : output
    }
}
