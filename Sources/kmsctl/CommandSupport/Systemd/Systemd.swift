// SPDX-License-Identifier: Apache-2.0
import Glibc
import KMSSupport

package enum Systemd {
    package static var isRunning: Bool { Path.isTaken("/run/systemd/system") }

    /// The variables of a service, also those of the environment files that this user can read.
    package static func completeEnvironment(ofService service: String) throws -> [String: String] {
        var variables = try assignments(ofService: service)
        for line in try systemctl("show", "--value", "--property=EnvironmentFiles", "--", service).split(
            separator: "\n")
        {
            guard let end = line.firstRange(of: " (ignore_errors=")?.lowerBound else { continue }
            for case let file? in Path.matching(String(line[..<end])).map({ try? OptionsFile(path: $0) }) {
                variables.merge(file.variables) { _, later in later }
            }
        }
        return try applyingRemovals(to: variables, ofService: service)
    }

    /// `UnsetEnvironment=` applies last. Each entry is a name, or an assignment that must match.
    private static func applyingRemovals(to variables: [String: String], ofService service: String) throws -> [String:
        String]
    {
        let entries = try systemctl("show", "--value", "--property=UnsetEnvironment", "--", service).shellWords ?? []
        return variables.filter { name, value in !entries.contains(name) && !entries.contains("\(name)=\(value)") }
    }

    /// The variables of a service, except those of its environment files.
    package static func environment(ofService service: String) throws -> [String: String] {
        try applyingRemovals(to: assignments(ofService: service), ofService: service)
    }

    private static func assignments(ofService service: String) throws -> [String: String] {
        let common = try systemctl("show-environment").split(separator: "\n").map(String.init)
        let own = try systemctl("show", "--value", "--property=Environment", "--", service).shellWords ?? []
        var variables: [String: String] = [:]
        for entry in common + own {
            let name = entry.prefix { $0 != "=" }
            variables[String(name)] = String(entry.dropFirst(name.count + 1))
        }
        return variables
    }

    /// Whether the service and all its instances have stopped, and systemd will not start them.
    package static func hasEnded(_ service: String) -> Bool {
        let text = try? systemctl("show", "--property=Job,ActiveState", "--", service + ".service", service + "@*")
        let ended: [Substring] = ["Job=", "ActiveState=inactive", "ActiveState=failed"]
        return text?.split(separator: "\n").allSatisfy(ended.contains) == true
    }

    /// Whether the service, or one of its instances, waits for its start or has been started within the last minute.
    package static func isStarting(_ service: String) -> Bool {
        let properties = "--property=Job,ActiveState,ActiveEnterTimestampMonotonic"
        guard isRunning, let text = try? systemctl("show", properties, "--", service + ".service", service + "@*")
        else { return false }
        var uptime = timespec()
        clock_gettime(CLOCK_MONOTONIC, &uptime)
        return text.split(separator: "\n\n").contains { unit in
            let lines = unit.split(separator: "\n")
            func number(_ name: String) -> Int? {
                lines.first { $0.hasPrefix(name + "=") }.flatMap { Int($0.dropFirst(name.count + 1)) }
            }
            if number("Job") != nil { return true }
            guard lines.contains("ActiveState=active"), let start = number("ActiveEnterTimestampMonotonic") else {
                return false
            }
            return start / 1_000_000 > uptime.tv_sec - 60
        }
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
