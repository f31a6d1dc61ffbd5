import ArgumentParser
import KMSMaintenance
import KMSModel
import KMSStore

struct RestoreCommand: ParsableCommand {
    static var configuration: CommandConfiguration {
        CommandConfiguration(
            commandName: "restore", abstract: "Restore a data directory from a backup and the master key.",
            discussion: "The command repeats each later revocation that this machine knows of, and lists them.")
    }

    @OptionGroup var data: DataOption

    @Flag(help: "Print progress to standard error even when it is not a terminal.")
    var progress = false

    @Flag(help: "Do not restore the backup's retention.conf. The audit log then has only the limits of kmsd.conf.")
    var ignoreRetention: Bool = false

    @Flag(help: "Replace the directory's KMS, and keep its data as DIR-before. This stops and starts kmsd.service.")
    var replace: Bool = false

    @Flag(help: "Only list the later revocations, such as an attacker's. Everything that they revoked works again.")
    var ignoreRevocations: Bool = false

    @Flag(help: "Go on although the record of the later revocations is damaged.")
    var acceptMissingRevocations: Bool = false

    @Flag(
        help: "Restore what is intact in a damaged or edited backup, and list the rest. A damaged row grants nothing.")
    var acceptDamage: Bool = false

    @Flag(help: "Accept a backup of release 0.2.0 or earlier, in which edited permissions cannot be detected.")
    var unauthenticated: Bool = false

    @OptionGroup var masterKey: MasterKeyOptions

    @Argument(help: "Backup file, or a folder for its latest one. Default: the folder of the automatic backups.")
    var file: String?

    func run() throws {
        let directory = data.directory
        let line = ProgressLine(isWanted: progress)
        defer { line.clear() }
        let choice = try BackupChoice(file, of: directory)
        var restoration = Restoration(of: choice.file, to: directory, masterKey: try masterKey.source().readingPipe())
        restoration.keepsRetentionFile = !ignoreRetention
        restoration.environment = BackupCommand.environment
        restoration.acceptsDamage = acceptDamage
        restoration.replaces = replace
        restoration.replaysRevocations = !ignoreRevocations
        restoration.acceptsMissingRevocations = acceptMissingRevocations
        restoration.acceptsUnauthenticated = unauthenticated
        var summary = ""
        let isRunning = try PackagedService.around(directory) { service in
            restoration.stopServer = service.stop
            let result = try restoration.run(progress: line.show) {
                line.clear()
                Output.line($0)
            }
            line.clear()
            show(result, of: choice)
            summary = result.verification.summary
        }
        var steps = [
            "on each web server: kmsctl nginx sync, and kmsctl status",
            "finally: kmsd test-backup with your copy of the master key",
        ]
        if isRunning {
            Output.line("kmsd.service:   running again")
        } else {
            steps.insert(directory.isPackaged ? "systemctl enable --now kmsd" : "start kmsd", at: 0)
            steps.insert("if the renewer was lost too: kmsctl login, and kmsctl renewer setup --replace", at: 1)
        }
        Output.line("next:           " + steps.joined(separator: "\n                "))
        Output.line(summary)
    }

    private func show(_ result: Restoration.Result, of choice: BackupChoice) {
        let directory = data.directory
        Output.line("data directory: \(directory.path)")
        Output.line("backup of:      \(result.time) (\(choice.file))")
        for skipped in choice.skipped { Output.line("skipped:        \(skipped)") }
        for loss in result.losses { Output.line("damaged:        \(loss)") }
        if !result.losses.isEmpty, let earlier = choice.lastAccepted {
            Output.line("last intact:    \(earlier); backup.md says how to fetch a key from there")
        }
        let key = result.masterKeyFile ?? "the one in KMSD_MASTER_KEY, which is stored nowhere"
        Output.line("master key:     \(key)\(result.isResealed ? " (not the backup's, but its successor)" : "")")
        Output.line("CA certificate: \(directory.authorityFile) (clients trust this one)")
        if let kept = result.keptData { Output.line("replaced data:  \(kept)") }
        if result.isKeptDataUnreadable {
            Output.line(
                "warning:        the replaced data cannot be read, and may have keys that are newer than the backup")
        }
        for name in result.missingObjects { Output.line("only there:     \(name.quoted)") }
        for name in result.returnedObjects { Output.line("back again:     \(name.quoted)") }
        if let archives = result.archives {
            Output.line("not restored:   archives of the audit log; copy them to \(archives)")
        }
        if ignoreRetention { Output.line("not restored:   retention.conf; set the audit log's limits in kmsd.conf") }
        for change in result.revocations {
            Output.line((ignoreRevocations ? "not repeated:   " : "revoked again:  ") + change)
        }
        for gap in result.gaps { Output.line("warning:        a revocation may be missing: \(gap)") }
        if !result.knowsRevocations {
            Output.line(
                "revoke again:   whatever you revoked after the backup, because this machine has no record of it")
        }
        for deletion in result.deletions {
            Output.line("postponed:      the deletion of \(deletion.name.quoted), to \(deletion.date.rfc3339)")
        }
        if !result.deletions.isEmpty { Output.line("to keep a key:  run kmsctl key restore NAME") }
        for leftover in result.leftovers {
            Output.line("left over:      \(leftover), from an interrupted restore; it may hold a master key")
        }
    }
}
