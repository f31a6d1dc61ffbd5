// SPDX-License-Identifier: Apache-2.0
import ArgumentParser
import KMSMaintenance
import KMSStore

/// The data directory and the user of `reset-password` and `reset-totp`.
struct ResetOptions: ParsableArguments {
    @OptionGroup var data: DataOption

    @OptionGroup var masterKey: MasterKeyOptions

    @Option(help: "Email address of the user. Default: the administrator, if there is only one.")
    var user: String?

    func reset() -> CredentialReset {
        var reset = CredentialReset(of: user, in: data.directory, masterKey: masterKey.source())
        reset.tell = Output.complain
        return reset
    }
}
