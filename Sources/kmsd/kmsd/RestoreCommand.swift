import ArgumentParser
import KMSMaintenance
import KMSModel
import KMSServer
import KMSStore

struct RestoreCommand: ParsableCommand {
    static var configuration: CommandConfiguration {
        CommandConfiguration(
            commandName: "restore", abstract: "Restore a data directory from a backup and the master key.")
    }

    @OptionGroup var data: DataOption

    @Flag(help: "Print progress to standard error even when it is not a terminal.")
    var progress = false

    @Flag(help: "Do not restore the backup's retention.conf. The audit log then has only the limits of kmsd.conf.")
    var ignoreRetention: Bool = false

    @OptionGroup var masterKey: MasterKeyOptions

    @Argument(help: "Backup file created by kmsd backup.")
    var file: String

    func run() throws {
        let directory = data.directory
        let line = ProgressLine(isWanted: progress)
        defer { line.clear() }
        var restoration = Restoration(of: file, to: directory, masterKey: masterKey.source())
        restoration.keepsRetentionFile = !ignoreRetention
        restoration.retentionProblem = { Settings.retentionProblem(in: $0) }
        let result = try restoration.run(progress: line.show) {
            line.clear()
            Output.line($0)
        }
        line.clear()
        Output.line("data directory: \(directory.path)")
        Output.line("backup of:      \(result.time)")
        Output.line("master key:     \(result.masterKeyFile ?? "the one in KMSD_MASTER_KEY, which is stored nowhere")")
        Output.line("CA certificate: \(directory.authorityFile) (clients trust this one)")
        if let archives = result.archives {
            Output.line("not restored:   archives of the audit log; copy them to \(archives)")
        }
        if ignoreRetention { Output.line("not restored:   retention.conf; set the audit log's limits in kmsd.conf") }
        if !result.isAuthenticated {
            Output.line(
                "warning:        an earlier release wrote this backup, so edited permissions cannot be detected")
        }
        Output.line("valid again:    any key or credential that was revoked after the backup; revoke it again")
        Output.line("save again:     the master key, if you rotated it after the backup: kmsd has the old one again")
        for deletion in result.deletions {
            Output.line("postponed:      the deletion of \(deletion.name.quoted), to \(deletion.date.rfc3339)")
        }
        if !result.deletions.isEmpty { Output.line("to keep a key:  start kmsd, and run kmsctl key restore NAME") }
        for leftover in result.leftovers {
            Output.line("left over:      \(leftover), from an interrupted restore; it may hold a master key")
        }
        Output.line("next:           systemctl enable --now kmsd kmsd-backup.timer")
        Output.line("                if the renewer was lost too: kmsctl login, and kmsctl renewer setup --replace")
        Output.line("                on each web server: kmsctl nginx sync, and kmsctl status")
        Output.line("                finally: systemctl start kmsd-backup, and kmsd test-backup with your copy")
        Output.line(result.verification.summary)
    }
}
