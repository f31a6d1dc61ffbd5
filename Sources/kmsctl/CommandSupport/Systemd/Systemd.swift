// SPDX-License-Identifier: Apache-2.0
import KMSSupport

package enum Systemd {
    package static var isRunning: Bool { Path.isTaken("/run/systemd/system") }

    /// The variables of a service, also those of the environment files that this user can read.
    package static func completeEnvironment(ofService service: String) throws -> [String: String] {
        var variables = try environment(ofService: service)
        for line in try systemctl("show", "--value", "--property=EnvironmentFiles", "--", service).split(
            separator: "\n")
        {
            guard let end = line.firstRange(of: " (ignore_errors=")?.lowerBound,
                let file = try? OptionsFile(path: String(line[..<end]))
            else { continue }
            variables.merge(file.variables) { _, later in later }
        }
        return variables
    }

    /// The variables of a service, except those of its environment files.
    package static func environment(ofService service: String) throws -> [String: String] {
        let common = try systemctl("show-environment").split(separator: "\n").map(String.init)
        let own = try systemctl("show", "--value", "--property=Environment", "--", service).shellWords ?? []
        var variables: [String: String] = [:]
        for entry in common + own {
            let name = entry.prefix { $0 != "=" }
            variables[String(name)] = String(entry.dropFirst(name.count + 1))
        }
        return variables
    }

    @discardableResult
    package static func systemctl(_ arguments: String...) throws -> String {
        let (output, failure) = try Subprocess.capture(["systemctl"] + arguments, environment: .basic)
        guard let failure else { return output }
        throw CommandFailure(
            .input, "`systemctl \(arguments.joined(separator: " "))` \(failure.reason): \(output)",
            remedy: "See `systemctl status 'kms-*'`.")
    }
}
