// SPDX-License-Identifier: Apache-2.0
import CommandSupport
import KMSNginx
import KMSSupport

/// What systemd says about kmsctl's timers.
package final class Timers {
    /// Our units and NGINX's, by their state.
    private(set) lazy var units: Result<(active: Set<String>, failed: Set<String>), any Error> = Result {
        let listing = try Self.systemctl(
            "list-units", "--state=active,failed", "--plain", "--no-legend", "--full", "kms-*", "kmsd.service",
            "nginx.service")
        // The columns are UNIT, LOAD, ACTIVE and more.
        let rows = listing.split(separator: "\n").map { $0.split(separator: " ") }.filter { $0.count > 2 }
        func names(_ state: String) -> Set<String> { Set(rows.filter { $0[2] == state }.map { String($0[0]) }) }
        return (names("active"), names("failed"))
    }

    package init() {}

    static var hasSystemd: Bool { Path.isTaken("/run/systemd/system") }

    static func renewal(of key: String) -> String { "kms-renew@\(key).timer" }

    static func deployment(of key: String) -> String { "kms-deploy@\(key).timer" }

    static func isEnabled(_ timer: String) -> Bool { Path.isTaken("/etc/systemd/system/timers.target.wants/" + timer) }

    static func remedy(for timer: String) -> String {
        "Run `systemctl enable --now \(timer.shellWord)`, unless cron does its job."
    }

    /// Whether it runs now, and also after the next boot.
    func isRunning(_ timer: String) -> Bool {
        guard Self.hasSystemd, Self.isEnabled(timer) else { return false }
        // Status reports a systemd that does not respond, and must not blame the timer.
        guard case .success(let units) = units else { return true }
        return units.active.contains(timer)
    }

    /// The variables that systemd gives a timer's service, except those of its options file.
    static func environment(of timer: String) throws -> [String: String] {
        try environment(ofService: timer.dropLast(".timer".count) + ".service")
    }

    /// The variables of a service, also those of the environment files that this user can read.
    package static func completeEnvironment(ofService service: String) throws -> [String: String] {
        guard hasSystemd else { return [:] }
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

    private static func environment(ofService service: String) throws -> [String: String] {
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
    static func systemctl(_ arguments: String...) throws -> String {
        let (output, failure) = try Subprocess.capture(["systemctl"] + arguments, environment: .basic)
        guard let failure else { return output }
        throw CommandFailure(
            .input, "`systemctl \(arguments.joined(separator: " "))` \(failure.reason): \(output)",
            remedy: "See `systemctl status 'kms-*'`.")
    }
}
