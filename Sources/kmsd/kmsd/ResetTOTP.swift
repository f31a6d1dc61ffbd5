// SPDX-License-Identifier: Apache-2.0
import ArgumentParser
import KMSMaintenance

struct ResetTOTP: ParsableCommand {
    static var configuration: CommandConfiguration {
        CommandConfiguration(
            commandName: "reset-totp",
            abstract: "Remove a user's second factor without logging in. The server must be stopped.")
    }

    @OptionGroup var options: ResetOptions

    func run() throws {
        let result = try options.reset().removeTOTP()
        Output.line("user:           \(result.email)")
        Output.line("second factor:  \(result.hadTOTP ? "removed" : "none was set up")")
    }
}
