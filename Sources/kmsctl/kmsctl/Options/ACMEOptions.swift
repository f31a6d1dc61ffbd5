// SPDX-License-Identifier: Apache-2.0
import ArgumentParser
import CommandSupport
import KMSSites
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

extension ParsableCommand {
    private static func unitFile(of key: String) -> String {
        Environment.value("KMSCTL_OPTIONS_FILE") ?? SiteUnits.renewalFile(of: key)
    }

    static func hasUnit(for key: String?) -> Bool { key.map { PrivateFile.exists(unitFile(of: $0)) } ?? false }

    /// This `cert` command with the options and variables of the key's renewal unit. The command line takes precedence.
    ///
    /// - Parameter omitted: options of the unit to leave out.
    static func withUnitOptions(of key: String, omitting omitted: Set<String>) throws -> Self {
        let path = unitFile(of: key)
        guard PrivateFile.exists(path), case let file = try OptionsFile(path: path), !file.words("LEGO_OPTIONS").isEmpty
        else {
            throw ValidationError(
                "Specify lego's options after --, such as: -- --email ADDRESS --accept-tos --http. Or set LEGO_OPTIONS in \(Redaction.path(path))."
            )
        }
        file.exportVariables()
        var isOmitted = false
        let fromFile = file.words("KMSCTL_OPTIONS").filter { word in
            if word.hasPrefix("--") { isOmitted = omitted.contains(String(word.prefix { $0 != "=" })) }
            return !isOmitted
        }
        let given = Environment.arguments.drop { $0 != configuration.commandName }.dropFirst().prefix { $0 != "--" }
        let arguments = fromFile + given + ["--"] + file.words("LEGO_OPTIONS")
        do {
            return try parse(arguments)
        } catch {
            throw ValidationError("\(path): \(Redaction.usageError(message(for: error), arguments: arguments))")
        }
    }
}
