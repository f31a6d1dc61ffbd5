// SPDX-License-Identifier: Apache-2.0
import ArgumentParser
import KMSMaintenance
import KMSStore

struct ResetTOTP: ParsableCommand {
    static var configuration: CommandConfiguration {
        CommandConfiguration(
            commandName: "reset-totp",
            abstract: "Remove a user's second factor without logging in. The server must be stopped.")
    }

    @Option(help: "Data directory created by kmsd init.")
    var data: String

    @OptionGroup var masterKey: MasterKeyOptions

    @Option(help: "Email address of the user. Default: the administrator, if there is only one.")
    var user: String?

    func run() throws {
        let result = try CredentialReset(of: user, in: DataDirectory(data), masterKey: masterKey.source()).removeTOTP()
        Output.line("user:           \(result.email)")
        Output.line("second factor:  \(result.hadTOTP ? "removed" : "none was set up")")
    }
}
