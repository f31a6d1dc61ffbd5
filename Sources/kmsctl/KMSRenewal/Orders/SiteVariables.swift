// SPDX-License-Identifier: Apache-2.0
import CommandSupport
import KMSSupport

/// lego's variables for a timer's sites: those of `UNIT.conf`, and over them those of `UNIT.d/SITE.conf`.
package struct SiteVariables {
    package enum Unit: String, CaseIterable {
        case sync = "nginx-sync"
        case renewer

        var sharedFile: String { Environment.value("KMSCTL_OPTIONS_FILE") ?? "/etc/kms-pkcs11/\(rawValue).conf" }
        package var folder: String { Path.parent(of: sharedFile) + "/\(rawValue).d" }
    }

    private let shared: Result<OptionsFile?, any Error>
    /// The paths of the sites' files, by their names in lowercase.
    private let files: Result<[String: String], any Error>

    /// The glob patterns of all options files that can have credentials of lego.
    package static var patterns: [String] {
        Unit.allCases.flatMap { [$0.sharedFile, $0.folder + "/*"] }.unique
    }

    package init(of unit: Unit = .sync) {
        shared = Result { PrivateFile.exists(unit.sharedFile) ? try OptionsFile(path: unit.sharedFile) : nil }
        files = Result { try Self.list(unit.folder) }
    }

    package func variables(ofSite name: String, hosts: [String]) throws -> [String: String] {
        var variables = try shared.get()?.variables ?? [:]
        let files = try files.get()
        let domains = hosts.map { String($0.trimmingPrefix("*").trimmingPrefix(".")) }
        guard let path = ([name] + hosts + domains).compactMap({ files[$0.lowercased() + ".conf"] }).first
        else { return variables }
        let own = try OptionsFile(path: path).variables
        if let name = ["KMSCTL_OPTIONS", "LEGO_OPTIONS"].first(where: { own[$0] != nil }) {
            throw CommandFailure(
                .input, "\(path) sets \(name), but a site's file has only lego's variables",
                remedy:
                    "Remove that line. `kmsctl nginx adopt --site NAME` and `kmsctl renewer setup` take lego's options after --."
            )
        }
        // lego prefers NAME to NAME_FILE.
        for name in own.keys where name.hasSuffix("_FILE") { variables[String(name.dropLast("_FILE".count))] = nil }
        return variables.merging(own) { _, own in own }
    }

    private static func list(_ folder: String) throws -> [String: String] {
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
