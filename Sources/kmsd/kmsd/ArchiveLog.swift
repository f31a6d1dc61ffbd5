import ArgumentParser
import KMSMaintenance
import KMSStore
import Logging

struct ArchiveLog: ParsableCommand {
    static var configuration: CommandConfiguration {
        CommandConfiguration(
            abstract: "Move audit records to compressed archives to free up space. The server can keep running.")
    }

    @OptionGroup var data: DataOption

    @OptionGroup var masterKey: MasterKeyOptions

    @Option(help: ArgumentHelp("Archive only records older than this. Default: all records.", valueName: "days"))
    var olderThan: Int?

    func validate() throws {
        guard (0...36_500).contains(olderThan ?? 0) else {
            throw ValidationError("--older-than must be a number of days from 0 to 36500")
        }
    }

    func run() throws {
        var archiving = LogArchiving(in: data.directory, masterKey: masterKey.source())
        archiving.days = olderThan
        let result = try archiving.run(logger: Logger(label: "kmsd"))
        Output.line("archived:       \(result.records) audit records")
        Output.line("archives:       \(result.folder) (\(result.archives) bytes)")
        Output.line(
            "free:           \(megabytes(result.free)) on the disk, \(megabytes(result.freeInDatabase)) in the database"
        )
        guard result.lack > 0 else { return }
        Output.line(
            "not enough:     signing resumes when \(megabytes(result.lack + 999_999)) more are free; "
                + "remove other files from the disk, or move the archives to another disk")
    }

    private func megabytes(_ bytes: Int) -> String { "\(bytes / 1_000_000) MB" }
}
