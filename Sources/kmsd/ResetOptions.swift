// SPDX-License-Identifier: Apache-2.0
import ArgumentParser
import KMSMaintenance
import KMSStore

/// The data directory and the user of `reset-password` and `reset-totp`.
struct ResetOptions: ParsableArguments {
    @Option(help: "Data directory created by kmsd init.")
    var data: String

    @OptionGroup var masterKey: MasterKeyOptions

    @Option(help: "Email address of the user. Default: the administrator, if there is only one.")
    var user: String?

    func reset() -> CredentialReset {
        CredentialReset(of: user, in: DataDirectory(data), masterKey: masterKey.source())
    }
}
