import ArgumentParser
import FoundationEssentials
import KMSMaintenance
import KMSStore

struct VerifyCommand: ParsableCommand {
    static var configuration: CommandConfiguration {
        CommandConfiguration(
            commandName: "verify",
            abstract: "Verify the database, its encrypted objects and the audit log. The server can keep running.",
            discussion: "Prints one line per problem, then a summary. Exits with 65 if it finds a problem, otherwise 0."
        )
    }

    @OptionGroup var data: DataOption

    @Flag(help: "Print progress to standard error even when it is not a terminal.")
    var progress = false

    @OptionGroup var masterKey: MasterKeyOptions

    @Option(help: "Additional directory to search for audit log archives; may be repeated.")
    var archives: [String] = []

    @Flag(help: "Do not fail if audit log archives are missing; only report which records were not verified.")
    var allowMissingArchives = false

    func run() throws {
        let directory = data.directory
        try directory.checkModes()
        for path in archives where !FileManager.default.fileExists(atPath: path) {
            Output.line("--archives: cannot find the directory \(path)")
        }
        var search = ArchiveSearch(directory, others: archives)
        search.allowsMissing = allowMissingArchives
        let line = ProgressLine(isWanted: progress)
        defer { line.clear() }
        let result = try Verification.run(
            directory, masterKey: masterKey.source(), archives: search, progress: line.show
        ) {
            line.clear()
            Output.line($0)
        }
        line.clear()
        Output.line(result.summary)
        guard result.findings == 0 else { throw ExitCode(StartError.Cause.data.rawValue) }
    }
}
