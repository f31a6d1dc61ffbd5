// SPDX-License-Identifier: Apache-2.0
import CommandSupport
import KMSAdmin
import KMSSupport

/// The options files of the units `kms-renew@KEY` and `kms-deploy@KEY`.
package struct SiteUnits {
    private let renewals: [String: Result<OptionsFile, CommandFailure>] = Self.read("renew")
    private let deployments: [String: Result<OptionsFile, CommandFailure>] = Self.read("deploy")

    private static var directory: String { "/etc/kms-pkcs11" }

    package static func renewalFile(of key: String) -> String { "\(directory)/renew/\(key).conf" }

    private static func read(_ job: String) -> [String: Result<OptionsFile, CommandFailure>] {
        var files: [String: Result<OptionsFile, CommandFailure>] = [:]
        for name in (try? GivenFile.names(inFolder: "\(directory)/\(job)")) ?? [] where name.hasSuffix(".conf") {
            let options = Result { try OptionsFile(path: "\(directory)/\(job)/\(name)") }
            files[String(name.dropLast(".conf".count))] = options.mapError { CommandFailure($0) }
        }
        return files
    }

    func renewedBy(_ key: String) -> RenewedBy { renewals[key].map(RenewedBy.unit) ?? .unknown }

    func deployment(of key: String) -> OptionsFile? {
        do {
            return try deployments[key]?.get()
        } catch {
            Output.noteOnce(error.sentence)
            return nil
        }
    }

    /// The key of each file that a unit with an options file writes.
    var keysByFile: [String: String] {
        let keys = Set(renewals.keys).union(deployments.keys).sorted()
        return Dictionary(keys.map { (file(of: $0), $0) }) { first, _ in first }
    }

    /// The sites of the other renewal units.
    func sites(except served: Set<String>) -> [Site] {
        renewals.filter { !served.contains($0.key) }.sorted { $0.key < $1.key }.map { key, result in
            let options = try? result.get()
            return Site(
                name: key, origin: .renewalUnit, certificateFile: file(of: key), keyFile: file(of: key),
                hosts: options?.values(of: "--domain") ?? [], slot: options?.values(of: "--slot").last, key: key,
                store: ChainStore(file: options?.values(of: "--chain-file").last), renewedBy: .unit(result))
        }
    }

    private func file(of key: String) -> String {
        (deployment(of: key)?.values(of: "--output").last ?? "/etc/nginx/kms-\(key).pem").realPath
    }
}
