import ArgumentParser
import KMSMaintenance
import KMSServer
import KMSStore
import KMSSupport

struct RotateMasterKey: ParsableCommand {
    static var configuration: CommandConfiguration {
        CommandConfiguration(
            abstract: "Replace the master key and re-encrypt all secrets.",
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
            "Save the new key in this folder, take a backup, and test it with that copy.", valueName: "dir"))
    var copyTo: String?

    func run() throws {
        let (directory, source) = (data.directory, masterKey.source())
        let copy = try copyTo.map { try MasterKeyCopy(in: $0, of: directory) }
        try directory.checkModes()
        var new: (kind: NewMasterKey, place: FoundMasterKey.Place)?
        let isRunning = try PackagedService.around(directory) { service in
            // The service would lack a new passphrase or variable.
            if source.variable == nil, newMasterKey ?? .file == .file,
                case .plain? = try MasterKeyFile.read(source.file ?? directory.masterKeyFile)
            {
                _ = try DataStore.masterKey(of: directory, from: source)
                try service.stop()
            }
            new = try rotate(from: source)
        }
        if isRunning { Output.line("kmsd.service:   running again") }
        guard let copy, let new, case .file(let path, _) = new.place else {
            let start = isRunning ? "" : "start kmsd, "
            return Output.line(
                "next:           \(start)copy the new master key, run kmsd backup, and run kmsd test-backup")
        }
        if let earlier = try copy.save(path) { Output.line("your old copy:  \(earlier)") }
        Output.line("your new copy:  \(copy.file)")
        try test(copy, of: new.kind)
        if !isRunning { Output.line("next:           start kmsd") }
    }

    private func rotate(from source: MasterKeySource) throws -> (NewMasterKey, FoundMasterKey.Place) {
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
        let result = try rotation.run()
        switch result.newKey {
        case .file(let path, let isWrapped):
            Output.line(
                "new master key: \(Path.target(of: path))\(isWrapped ? ", protected by the new passphrase" : "")")
        case .variable:
            Output.line("new master key: the one in KMSD_NEW_MASTER_KEY; start kmsd with it in KMSD_MASTER_KEY")
        }
        Output.line("old master key: \(result.oldKeyFile), encrypted under the new one, with a copy beside the backups")
        return (new, result.newKey)
    }

    private func test(_ copy: MasterKeyCopy, of kind: NewMasterKey) throws {
        let backup = try Backup(of: data.directory).run().file
        let source = MasterKeySource(file: copy.file) {
            guard case .passphrase(let passphrase) = kind else { return [] }
            return [passphrase]
        }
        _ = try BackupTest(of: backup, live: data.directory, masterKey: source).run(
            in: "/var/tmp", retentionProblem: { Settings.retentionProblem(in: $0) }, progress: { _ in },
            tell: Output.line)
        Output.line("tested:         your new copy restores \(backup)")
    }

    private func kind(_ place: FoundMasterKey.Place) -> MasterKeyKind {
        switch place {
        case .variable: .environment
        case .file(_, let isWrapped): isWrapped ? .passphrase : .file
        }
    }
}
