import ArgumentParser
import Glibc
import KMSMaintenance
import KMSModel
import KMSServer
import KMSStore
import KMSSupport

struct BackupCommand: ParsableCommand {
    static var configuration: CommandConfiguration {
        CommandConfiguration(
            commandName: "backup",
            abstract: "Back up a data directory, and check the backup as a restore would. The server can keep running.",
            discussion: """
                The check needs the master key. Without it, the backup is written, but status does not rely on it. For example:
                  kmsd backup --copy-to /backup
                """)
    }

    @OptionGroup var data: DataOption

    @OptionGroup var masterKey: MasterKeyOptions

    @Option(
        help: ArgumentHelp(
            "Back up if that is due, copy the latest backup to this folder on another disk or machine, and test it there.",
            valueName: "dir"))
    var copyTo: String?

    @Flag(help: "Overwrite the backup file if it exists. It must be a regular file outside the data directory.")
    var force = false

    @Flag(
        help: """
            If space is short, delete the oldest automatic backups next to the file. The newest \
            intact one is always kept.
            """)
    var prune = false

    /// The server runs the command, and logs its standard error.
    @Flag(help: .private)
    var automatic: Bool = false

    @Argument(help: "Path of the backup file to write. Default: a new file among the automatic backups.")
    var file: String?

    static var environment: BackupEnvironment { BackupEnvironment { Settings.retentionProblem(in: $0) } }

    func validate() throws {
        guard copyTo == nil || file == nil else {
            throw ValidationError("--copy-to names the files itself; omit the file")
        }
    }

    func run() throws {
        let source = try masterKey.source(prompts: copyTo != nil).readingPipe()
        try data.directory.checkModes()
        if automatic { nice(10) }
        guard let copyTo else { return try finish(backUp(to: file, with: key(from: source))) }
        let key: MasterKey
        do {
            key = try DataStore.masterKey(of: data.directory, from: source).key
        } catch {
            BackupCopy.recordFailure(of: data.directory, to: copyTo, Self.environment)
            throw error
        }
        var written: Backup.Result?
        let result = try BackupCopy(of: data.directory, to: copyTo, masterKey: key, Self.environment)
            .run(onPrune: showPruned) { written = try backUp(to: $0, with: key) }
        for line in result.choice.skipped { Output.line("also there:     \(line)") }
        Self.show(oldKeyFiles: result.oldKeyFiles)
        Output.line("tested copy:    \(result.choice.file), of \(Timestamp(seconds: result.time).rfc3339)")
        if let written, written.verdict?.grade != .intact { try finish(written) }
    }

    /// A key that the operator has named must work. kmsd's own may need a passphrase, or be sealed in a TPM.
    private func key(from source: MasterKeySource) throws -> MasterKey? {
        do {
            return try DataStore.masterKey(of: data.directory, from: source).key
        } catch let error as StartError {
            // A file that no key opens must not become the latest automatic backup.
            let canDoWithout = error.cause != .configuration || file != nil || automatic
            guard canDoWithout, source.file == nil, source.variable == nil, masterKey.passphraseFile == nil
            else { throw error }
            return nil
        }
    }

    private func backUp(to file: String?, with key: MasterKey?) throws -> Backup.Result {
        var backup = Backup(of: data.directory, to: file)
        backup.overwrites = force
        backup.prunes = prune
        backup.masterKey = key
        backup.environment = Self.environment
        backup.onSnapshot = BackupProcess.watchdog(followsParent: automatic)
        var findings = 0
        let result = try backup.run(onPrune: showPruned) { finding in
            findings += 1
            if findings <= 20 { Output.complain("damaged: \(finding)") }
        }
        Output.line("backup:         \(file ?? result.file) (\(result.size) bytes)")
        Output.line("holds:          \(result.objects) objects, \(result.auditRecords) audit records")
        if let kept = result.keptAside {
            Output.line("kept:           \(kept), the file's earlier content, which this backup does not supersede")
        }
        Self.show(oldKeyFiles: result.oldKeyFiles)
        if let archives = result.archives {
            Output.line("does not hold:  archives of the audit log; also copy the directory \(archives)")
        }
        Output.line("does not hold:  the master key; keep a copy of it elsewhere, because a restore needs both")
        return result
    }

    private func finish(_ result: Backup.Result) throws {
        guard let grade = result.verdict?.grade else {
            return Output.line(
                "not checked:    that needs the master key, and this release's data; kmsd test-backup does it")
        }
        guard grade != .intact else { return Output.line("checked:        a restore accepts it") }
        let problem = StartError(remedy(for: grade), .data)
        guard automatic else { throw problem }
        Output.complain(problem.description)
    }

    private func remedy(for grade: BackupVerdict.Grade) -> String {
        guard Settings.retentionProblem(in: data.directory) == nil else {
            return
                "correct \(RetentionFile(in: data.directory).path), and back up again; a restore of this backup needs --ignore-retention"
        }
        var words = ["kmsd", "restore", "--replace"]
        if grade == .damaged { words.append("--accept-damage") }
        if !data.directory.isPackaged { words += ["--data", data.directory.path] }
        if let keyFile = masterKey.masterKeyFile, !automatic { words += ["--master-key-file", keyFile] }
        let command = (words + [file].compactMap(\.self)).map(\.shellWord).joined(separator: " ")
        guard grade == .damaged else {
            return "the audit log is damaged, but the backup has every key; to go on with it, run \(command)"
        }
        return "the data is damaged, so the earlier backups stay; to restore all that is intact, run \(command)"
    }

    private func showPruned(_ path: String) {
        guard automatic else { return Output.line("deleted:        \(path), to free up space") }
        Output.complain("deleted the backup \(path) to free up space")
    }

    static func show(oldKeyFiles: [String]) {
        for path in oldKeyFiles { Output.line("old key opens:  \(path); delete it once you need none of its keys") }
    }
}
