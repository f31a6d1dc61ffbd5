// SPDX-License-Identifier: Apache-2.0
import CommandSupport
import KMSNginx
import KMSSupport

/// What systemd says about kmsctl's timers.
package final class Timers {
    private lazy var active: Set<String> = {
        let listing = try? Self.systemctl(
            "list-units", "--state=active", "--plain", "--no-legend", "--full", "kms-*.timer")
        return Set(
            (listing ?? "").split(separator: "\n").compactMap { $0.split(separator: " ").first.map(String.init) })
    }()

    package init() {}

    static var hasSystemd: Bool { Path.isTaken("/run/systemd/system") }

    static func renewal(of key: String) -> String { "kms-renew@\(key).timer" }

    static func deployment(of key: String) -> String { "kms-deploy@\(key).timer" }

    static func isEnabled(_ timer: String) -> Bool { Path.isTaken("/etc/systemd/system/timers.target.wants/" + timer) }

    static func remedy(for timer: String) -> String {
        "Run `systemctl enable --now \(timer.shellWord)`, unless cron does its job."
    }

    /// Whether it runs now, and also after the next boot.
    func isRunning(_ timer: String) -> Bool { Self.isEnabled(timer) && active.contains(timer) }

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
        let (output, failure) = try Subprocess.capture(environment: .basic) { _ in ["systemctl"] + arguments }
        guard let failure else { return output }
        throw CommandFailure(
            .input, "`systemctl \(arguments.joined(separator: " "))` \(failure.reason): \(output)",
            remedy: "See `systemctl status 'kms-*'`.")
    }
}
