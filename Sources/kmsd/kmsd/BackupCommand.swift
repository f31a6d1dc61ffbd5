import ArgumentParser
import KMSMaintenance
import KMSServer
import KMSStore

struct BackupCommand: ParsableCommand {
    static var configuration: CommandConfiguration {
        CommandConfiguration(
            commandName: "backup", abstract: "Back up a data directory. The server can keep running.")
    }

    @OptionGroup var data: DataOption

    @Flag(help: "Overwrite the backup file if it exists. It must be a regular file outside the data directory.")
    var force = false

    @Flag(
        help: """
            If space is short, delete the oldest automatic backups next to the file. The newest \
            intact one is always kept.
            """)
    var prune = false

    @Argument(help: "Path of the backup file to write. Default: a new file among the automatic backups.")
    var file: String?

    func run() throws {
        var backup = Backup(of: data.directory, to: file)
        backup.overwrites = force
        backup.prunes = prune
        let result = try backup.run { Output.line("deleted:        \($0), to free up space") }
        Output.line("backup:         \(file ?? result.file) (\(result.size) bytes)")
        Output.line("holds:          \(result.objects) objects, \(result.auditRecords) audit records")
        if let kept = result.keptAside {
            Output.line("kept:           \(kept), the file's earlier content; it may have keys that this KMS lacks")
        }
        if let problem = Settings.retentionProblem(in: backup.directory) {
            Output.line("warning:        kmsd will not start, and a restore needs --ignore-retention (\(problem))")
        }
        if let archives = result.archives {
            Output.line("does not hold:  archives of the audit log; also copy the directory \(archives)")
        }
        Output.line("does not hold:  the master key; keep a copy of it elsewhere, because a restore needs both")
    }
}
