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
