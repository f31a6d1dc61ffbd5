import ArgumentParser
import KMSMaintenance
import KMSStore
import KMSSupport

struct RotateMasterKey: ParsableCommand {
    static var configuration: CommandConfiguration {
        CommandConfiguration(
            abstract: "Replace the master key and re-encrypt all secrets, also in the automatic backups.",
            discussion: """
                The command stops and starts kmsd.service, if both keys are plain files. Otherwise, stop the server first. For example:
                  kmsd rotate-master-key --copy-to /safe
                """)
    }

    @OptionGroup var data: DataOption

    @OptionGroup var masterKey: MasterKeyOptions

    @Option(
        help: """
            How to store the new master key: in a plain file, in the environment variable KMSD_NEW_MASTER_KEY \
            (which you must set), or in a file encrypted with a passphrase. Default: the same way as the old key.
            """)
    var newMasterKey: MasterKeyKind?

    @Option(help: "File containing the new passphrase. Default: KMSD_NEW_PASSPHRASE if set, otherwise a prompt.")
    var newPassphraseFile: String?

    @Option(
        help: ArgumentHelp(
            "Save the new key in this folder, and test a backup with that copy.", valueName: "dir"))
    var copyTo: String?

    func run() throws {
        let (directory, source) = (data.directory, masterKey.source())
        let copy = try copyTo.map { try MasterKeyCopy(in: $0, of: directory) }
        try directory.checkModes()
        var new: (kind: NewMasterKey, result: MasterKeyRotation.Result)?
        let isRunning = try PackagedService.around(directory) { service in
            // The service would lack a new passphrase or variable.
            if source.variable == nil, newMasterKey ?? .file == .file,
                case .plain? = try MasterKeyFile.read(source.file ?? MasterKeyRotation.ownFile(of: directory))
            {
                _ = try DataStore.masterKey(of: directory, from: source)
                try service.stop()
            }
            new = try rotate(from: source, for: copy)
        }
        guard let new else { return }
        if isRunning { Output.line("kmsd.service:   running again") }
        if let copy, case .file(let path, _) = new.result.newKey {
            if let earlier = try copy.save(path) { Output.line("your old copy:  \(earlier)") }
            Output.line("your new copy:  \(copy.file)")
        }
        let backup = try backUp(under: new.result.key)
        if let copy { try test(copy, of: new.kind, on: backup) }
        var steps = isRunning ? [] : ["start kmsd"]
        if copy == nil { steps.append("copy the new master key elsewhere, and run kmsd test-backup with that copy") }
        steps.append(
            "for each folder of copies: kmsd backup --copy-to FOLDER, which re-encrypts them once the new key is tested"
        )
        Output.line("next:           " + steps.joined(separator: "\n                "))
    }

    /// This also re-encrypts the earlier backups.
    private func backUp(under key: MasterKey) throws -> String {
        var backup = Backup(of: data.directory)
        backup.masterKey = key
        backup.environment = BackupCommand.environment
        backup.onSnapshot = BackupProcess.watchdog(followsParent: false)
        do {
            let result = try backup.run { _ in
            } tell: {
                Output.line($0)
            }
            BackupCommand.show(oldKeyFiles: result.oldKeyFiles)
            return result.file
        } catch let error as StartError {
            throw StartError(
                "the master key was replaced, but the old one still opens the backups until kmsd backup succeeds: \(error)",
                error.cause)
        }
    }

    private func rotate(from source: MasterKeySource, for copy: MasterKeyCopy?) throws -> (
        NewMasterKey, MasterKeyRotation.Result
    ) {
        var new = NewMasterKey.file
        let rotation = try MasterKeyRotation(data.directory, from: source) { place in
            let kind = newMasterKey ?? kind(place)
            guard kind != .environment || copyTo == nil else {
                throw StartError("--copy-to does not apply to a master key in a variable, which has no file", .usage)
            }
            new = try kind.make(
                option: "--new-master-key", variable: "KMSD_NEW_MASTER_KEY",
                passphraseFile: ("--new-passphrase-file", newPassphraseFile),
                passphraseVariable: "KMSD_NEW_PASSPHRASE")
            return new
        }
        try copy?.requireOwn(before: rotation.oldKey)
        let result = try rotation.run()
        switch result.newKey {
        case .file(let path, let isWrapped):
            Output.line(
                "new master key: \(Path.target(of: path))\(isWrapped ? ", protected by the new passphrase" : "")")
        case .variable:
            Output.line("new master key: the one in KMSD_NEW_MASTER_KEY; start kmsd with it in KMSD_MASTER_KEY")
        }
        Output.line("old master key: \(result.oldKeyFile), encrypted under the new one, with a copy beside the backups")
        return (new, result)
    }

    private func test(_ copy: MasterKeyCopy, of kind: NewMasterKey, on backup: String) throws {
        let source = MasterKeySource(file: copy.file) {
            guard case .passphrase(let passphrase) = kind else { return [] }
            return [passphrase]
        }
        let test = try BackupTest(of: backup, live: data.directory, masterKey: source, BackupCommand.environment)
        _ = try test.run(in: "/var/tmp", tell: Output.line)
        if !test.isKeyElsewhere { Output.line("warning:        \(copy.file) would be lost with kmsd's disk") }
        Output.line("tested:         your new copy restores \(backup)")
    }

    private func kind(_ place: FoundMasterKey.Place) -> MasterKeyKind {
        switch place {
        case .variable: .environment
        case .file(_, let isWrapped): isWrapped ? .passphrase : .file
        }
    }
}
