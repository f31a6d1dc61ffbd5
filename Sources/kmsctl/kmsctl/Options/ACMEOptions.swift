// SPDX-License-Identifier: Apache-2.0
import ArgumentParser
import CommandSupport
import KMSRenewal
import KMSSupport

struct StateOption: ParsableArguments {
    @Option(
        help: ArgumentHelp(
            "Directory for the ACME account and the state of renewals. Default: \(RenewalState.defaultDirectory).",
            valueName: "directory"))
    var state: String?

    func validate() throws {
        guard state != "" else { throw ValidationError("The --state path is empty.") }
    }
}

/// The checks of --acme-email, --acme-server and lego's options.
enum ACMEArguments {
    /// - Parameter own: further options of the command, which must not follow the `--`.
    static func validate(email: String?, server: String?, lego: [String], own: [String]) throws {
        _ = try LegoOptions(lego)
        let own: [String] = own + ["--server", "-s", "--email", "-m", "--acme-email", "--acme-server", "--no-timer"]
        if let word = lego.map({ String($0.prefix { $0 != "=" }) }).first(where: own.contains) {
            throw ValidationError(
                "\(word) cannot follow the --. Put --acme-email, --acme-server and kmsctl's other options before it.")
        }
        if let email,
            email.split(separator: "@").count != 2 || email.hasPrefix("-")
                || email.contains(where: { $0.isWhitespace || $0 == "/" })
        {
            throw ValidationError("--acme-email must be an email address.")
        }
        if server?.hasPrefix("https://") == false {
            throw ValidationError("--acme-server must be the https:// URL of an ACME directory.")
        }
    }
}
