// SPDX-License-Identifier: Apache-2.0
import CommandSupport
import KMSSupport

/// lego's variables for adopted sites: those of `nginx-sync.conf`, and over them those of `nginx-sync.d/SITE.conf`.
package struct SiteVariables {
    private let shared: Result<OptionsFile?, any Error>
    /// The paths of the sites' files, by their names in lowercase.
    private let files: Result<[String: String], any Error>

    private static var sharedFile: String { Environment.value("KMSCTL_OPTIONS_FILE") ?? SyncTimer.optionsFile }
    private static var folder: String { Path.parent(of: sharedFile) + "/nginx-sync.d" }

    /// The glob patterns of all options files that can have credentials of lego.
    package static var patterns: [String] { [sharedFile, folder + "/*", SiteUnits.renewalFile(of: "*")] }

    init() {
        shared = Result { PrivateFile.exists(Self.sharedFile) ? try OptionsFile(path: Self.sharedFile) : nil }
        files = Result { try Self.list() }
    }

    func variables(of site: Site) throws -> [String: String] {
        var variables = try shared.get()?.variables ?? [:]
        let files = try files.get()
        let hosts = site.hosts.map { String($0.trimmingPrefix("*").trimmingPrefix(".")) }
        guard let path = ([site.name] + site.hosts + hosts).compactMap({ files[$0.lowercased() + ".conf"] }).first
        else { return variables }
        let own = try OptionsFile(path: path).variables
        if let name = ["KMSCTL_OPTIONS", "LEGO_OPTIONS"].first(where: { own[$0] != nil }) {
            throw CommandFailure(
                .input, "\(path) sets \(name), but a site's file has only lego's variables",
                remedy: "Remove that line. `kmsctl nginx adopt --site NAME` takes lego's options after --.")
        }
        // lego prefers NAME to NAME_FILE.
        for name in own.keys where name.hasSuffix("_FILE") { variables[String(name.dropLast("_FILE".count))] = nil }
        return variables.merging(own) { _, own in own }
    }

    private static func list() throws -> [String: String] {
        guard Path.isTaken(folder) else { return [:] }
        do {
            let names = try GivenFile.names(inFolder: folder).sorted()
            return Dictionary(names.map { ($0.lowercased(), "\(folder)/\($0)") }) { _, last in last }
        } catch {
            throw CommandFailure(
                .input, "cannot read \(folder): \(error.reason)", remedy: "Check the directory and its permissions.")
        }
    }
}
