// SPDX-License-Identifier: Apache-2.0
import ArgumentParser
import CommandSupport
import FortanixAPI
import KMSAdmin
import KMSTransport

/// An administrator's commands for two-factor authentication.
extension UserCommand {
    struct RequireTOTP: ParsableCommand {
        static var configuration: CommandConfiguration {
            CommandConfiguration(
                commandName: "require-totp",
                abstract: "Require a second factor of all users of the account (kmsd only).",
                discussion:
                    "Users without one are logged out, and set it up at their next login. Apps are not affected.")
        }

        @OptionGroup var options: ConnectionOptions
        @Flag(help: "Make the second factor optional again.")
        var off: Bool = false

        func run() throws {
            let client = try AdminClient.connect(options)
            defer { client.close() }
            try client.requireKmsd(for: "user require-totp", remedy: "Use the console of Fortanix DSM.")
            guard case .user(let session) = client.target.credential else {
                throw CommandFailure(
                    .refused, "an app cannot change this requirement", remedy: "Log in as an administrator.")
            }
            let change = ["totp_required": !off]
            let account = try client.send(
                .patch, "/sys/v1/accounts/\(AdminClient.escaped(session.acctID))", body: change,
                doing: "changing the account", as: Account.self)
            guard account.totpRequired ?? false == !off else {
                throw CommandFailure(.refused, "this kmsd has no two-factor authentication", remedy: "Upgrade it.")
            }
            try Output.show(change, asJSON: options.json) {
                "Two-factor authentication is now \(off ? "optional" : "required")."
            }
        }
    }

    struct ResetTOTP: ParsableCommand {
        static var configuration: CommandConfiguration {
            CommandConfiguration(
                commandName: "reset-totp",
                abstract: "Remove a user's second factor and terminate their sessions (kmsd only).")
        }

        @OptionGroup var options: ConnectionOptions
        @Argument(help: "Email or ID of the user.")
        var user: String

        func run() throws {
            let client = try AdminClient.connect(options)
            defer { client.close() }
            try client.requireKmsd(for: "user reset-totp", remedy: "Use the console of Fortanix DSM.")
            let found = try client.user(user)
            try client.send(
                .delete, "/sys/v1/users/\(AdminClient.escaped(found.userID))/totp",
                doing: "resetting the second factor of \"\(found.userEmail)\"")
            try Output.show(["user_id": found.userID, "user_email": found.userEmail], asJSON: options.json) {
                "Removed the second factor of \(found.userEmail)."
            }
        }
    }
}
