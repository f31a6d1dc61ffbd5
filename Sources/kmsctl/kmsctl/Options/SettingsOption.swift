// SPDX-License-Identifier: Apache-2.0
import ArgumentParser
import CommandSupport
import Glibc
import KMSAdmin
import KMSClient
import KMSSupport

/// The one file with which a program's module connects as an app.
struct SettingsOption: ParsableArguments {
    @Option(
        help: ArgumentHelp(
            "Write the module's settings to this file (mode 0600): endpoint, CA and API key.", valueName: "file"))
    var settings: String?

    private static func marker(_ app: String) -> String {
        "# kmsctl has written the settings of the app \(ServerFile.quoted(app)). Add your own below api_key.\n"
    }

    /// Fails unless the file is new, has only comments, or is this app's.
    ///
    /// - Returns: the operator's own lines.
    @discardableResult
    func check(for app: String) throws -> String {
        guard let settings else { return "" }
        try PrivateFile.validate(settings, option: "--settings")
        try PrivateFile.checkPlace(settings)
        guard !PrivateFile.isMissingOrEmpty(settings) else { return "" }
        var file = try InputFile.read(settings, what: "the settings file")
        let text = file.takeContent().text.replacing("\r\n", with: "\n")
        let lines = text.split(separator: "\n")
        if text.hasPrefix(Self.marker(app)), let last = lines.firstIndex(where: { $0.hasPrefix("api_key = ") }) {
            return lines[last...].dropFirst().map { $0 + "\n" }.joined()
        }
        guard lines.allSatisfy({ $0.hasPrefix("#") }) else {
            throw CommandFailure(
                .input, "\(settings) has other content than this app's settings; nothing was changed",
                remedy: "Specify another file, or move that one away.")
        }
        return ""
    }

    /// Returns the sentence for the operator; nil without the option. An existing file keeps its owner and group.
    func write(_ key: String, of app: String, _ connection: SavedConnection) throws -> String? {
        guard let settings else { return nil }
        let text = Self.marker(app) + connection.text + "api_key = \"\(key)\"\n" + (try check(for: app))
        var old = stat()
        let exists = stat(settings, &old) == 0 && old.st_mode & S_IFMT == S_IFREG
        try PrivateFile.write(
            Array(text.utf8), to: settings, mode: exists && old.st_mode & 0o007 == 0 ? old.st_mode & 0o660 : 0o600)
        guard !exists || chown(settings, old.st_uid, old.st_gid) == 0 else { throw PrivateFile.failure(settings) }
        let isDefault = Configuration.defaultPaths.contains(Target.absolute(settings))
        return "The settings of \(app) are in \(settings)."
            + (isDefault
                ? ""
                : " Let the program's user own that file, and set KMS_PKCS11_CONF=\(Target.absolute(settings).shellWord).")
    }
}
