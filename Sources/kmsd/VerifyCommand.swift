import ArgumentParser
import KMSMaintenance
import KMSStore

struct VerifyCommand: ParsableCommand {
    static var configuration: CommandConfiguration {
        CommandConfiguration(
            commandName: "verify",
            abstract: "Verify the database, its encrypted objects and the audit log. The server can keep running.",
            discussion: "Prints a line for each fault and a summary. The exit code is 0 if there is no fault, else 65.")
    }

    @Option(help: "Directory made by kmsd init.")
    var data: String

    @Flag(help: "Show on standard error how far the command is, even if that is not a terminal.")
    var progress = false

    @OptionGroup var masterKey: MasterKeyOptions

    @Option(help: "Folder to which archives of the audit log were moved; may be repeated.")
    var archives: [String] = []

    @Flag(help: "Archives of the audit log that are nowhere are no fault; a line tells which records they have.")
    var allowMissingArchives = false

    func run() throws {
        let directory = DataDirectory(data)
        try directory.checkModes()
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
