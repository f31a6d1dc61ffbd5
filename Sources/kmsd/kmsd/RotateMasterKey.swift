import ArgumentParser
import KMSMaintenance
import KMSStore

struct RotateMasterKey: ParsableCommand {
    static var configuration: CommandConfiguration {
        CommandConfiguration(abstract: "Replace the master key and re-encrypt all secrets. The server must be stopped.")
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

    func run() throws {
        let rotation = try MasterKeyRotation(data.directory, from: masterKey.source()) { place in
            try (newMasterKey ?? kind(place)).make(
                option: "--new-master-key", variable: "KMSD_NEW_MASTER_KEY",
                passphraseFile: ("--new-passphrase-file", newPassphraseFile),
                passphraseVariable: "KMSD_NEW_PASSPHRASE")
        }
        let result = try rotation.run()
        switch result.newKey {
        case .file(let path, let isWrapped):
            let form = isWrapped ? ", protected by the new passphrase" : ""
            Output.line("new master key: \(path)\(form) (keep a copy elsewhere)")
        case .variable:
            Output.line("new master key: the one in KMSD_NEW_MASTER_KEY; start kmsd with it in KMSD_MASTER_KEY")
        }
        if let file = result.oldKeyFile { Output.line("old master key: \(file) (move it off this machine)") }
        Output.line("older backups:  need the old master key, so keep it as long as you keep them")
        Output.line("new backups:    need the new master key; your copy of the old one cannot restore them")
        Output.line("next:           start kmsd, copy the new master key, take a backup, and run kmsd test-backup")
    }

    private func kind(_ place: FoundMasterKey.Place) -> MasterKeyKind {
        switch place {
        case .variable: .environment
        case .file(_, let isWrapped): isWrapped ? .passphrase : .file
        }
    }
}
