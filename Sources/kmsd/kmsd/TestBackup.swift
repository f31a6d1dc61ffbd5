// SPDX-License-Identifier: Apache-2.0
import ArgumentParser
import KMSMaintenance
import KMSStore

struct TestBackup: ParsableCommand {
    static var configuration: CommandConfiguration {
        CommandConfiguration(
            abstract: "Test that your copy of the master key restores a backup. The server can keep running.",
            discussion: """
                The command restores into a temporary directory, which it then deletes. For example:
                  kmsd test-backup --master-key-file /safe/master.key
                  ssh vault cat kmsd-backup/kmsd-20270105T020000Z | kmsd test-backup --master-key-file /safe/master.key -
                """)
    }

    @OptionGroup var data: DataOption

    @OptionGroup var masterKey: MasterKeyOptions

    @Option(help: ArgumentHelp("Where to create the temporary directory.", valueName: "dir"))
    var scratch: String = "/var/tmp"

    @Argument(
        help:
            "Backup file, a folder for its latest one, or - for standard input. Default: the folder of the automatic backups."
    )
    var file: String?

    func run() throws {
        let line = ProgressLine(isWanted: false)
        defer { line.clear() }
        let test = try BackupTest(
            of: file, live: data.directory, masterKey: masterKey.source().readingPipe(), BackupCommand.environment)
        let result = try test.run(in: scratch, progress: line.show) {
            line.clear()
            Output.line($0)
        }
        line.clear()
        Output.line("backup:         \(test.choice.file), of \(result.restored.time)")
        for skipped in test.choice.skipped { Output.line("skipped:        \(skipped)") }
        Output.line(result.restored.verification.summary)
        switch result.masterKey {
        case .current:
            showNextSteps(after: test, result)
            Output.line("Your copy of the master key restores this backup, and is the current master key.")
        case .notCompared:
            Output.line("Your copy of the master key restores this backup. It was not compared with a live KMS.")
        case .other:
            let problem =
                "the KMS in \(data.directory.path) has another master key than this backup; "
                + "run kmsd backup, and test that one with a copy of the current master key"
            guard file == test.choice.file else { throw StartError(problem, .data) }
            Output.line("warning:        \(problem)")
        }
    }

    private func showNextSteps(after test: BackupTest, _ result: BackupTest.Result) {
        if !result.isContinued {
            Output.line("warning:        the live data does not continue this backup, so status does not rely on it")
        }
        if !test.isKeyElsewhere {
            Output.line(
                "next:           this copy of the key would be lost with kmsd's disk; test one that is elsewhere")
        }
        if !test.isElsewhere, BackupStatus.current(in: data.directory).copy == nil {
            Output.line("next:           this file would be lost with kmsd's disk; run kmsd backup --copy-to FOLDER")
        }
    }
}
