import ArgumentParser
import KMSMaintenance
import KMSStore

struct ChangePassphrase: ParsableCommand {
    static var configuration: CommandConfiguration {
        CommandConfiguration(
            abstract: "Change the passphrase that protects the master key. The server must be stopped.")
    }

    @OptionGroup var data: DataOption

    @OptionGroup var masterKey: MasterKeyOptions

    @Option(help: "File containing the new passphrase. Default: KMSD_NEW_PASSPHRASE if set, otherwise a prompt.")
    var newPassphraseFile: String?

    func run() throws {
        let file = try MasterKeyRotation.rewrap(data.directory, from: masterKey.source()) {
            try MasterKeyKind.passphrase.make(
                option: "", variable: "", passphraseFile: ("--new-passphrase-file", newPassphraseFile),
                passphraseVariable: "KMSD_NEW_PASSPHRASE")
        }
        Output.line("master key:     \(file), protected by the new passphrase (keep a copy of both elsewhere)")
    }
}
