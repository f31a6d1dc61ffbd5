// SPDX-License-Identifier: Apache-2.0
import ArgumentParser
import KMSMaintenance
import KMSStore

struct RotateTLSKey: ParsableCommand {
    static var configuration: CommandConfiguration {
        CommandConfiguration(
            commandName: "rotate-tls-key",
            abstract: "Replace the key of the built-in server certificate. The server must be stopped.")
    }

    @OptionGroup var data: DataOption

    @OptionGroup var masterKey: MasterKeyOptions

    func run() throws {
        let hash = try TLSKeyRotation.run(in: data.directory, masterKey: masterKey.source(), tell: Output.complain)
        Output.line("new public key: sha256//\(hash)")
        Output.line("next step:      update the clients that pin the old key, then start kmsd")
    }
}
