// SPDX-License-Identifier: Apache-2.0
import CommandSupport
import KMSSupport

/// What systemd says about kmsctl's timers.
package final class Timers {
    /// Our units and NGINX's, by their state.
    package private(set) lazy var units: Result<(active: Set<String>, failed: Set<String>), any Error> = Result {
        let listing = try Systemd.systemctl(
            "list-units", "--state=active,failed", "--plain", "--no-legend", "--full", "kms-*", "kmsd.service",
            "nginx.service")
        // The columns are UNIT, LOAD, ACTIVE and more.
        let rows = listing.split(separator: "\n").map { $0.split(separator: " ") }.filter { $0.count > 2 }
        func names(_ state: String) -> Set<String> { Set(rows.filter { $0[2] == state }.map { String($0[0]) }) }
        return (names("active"), names("failed"))
    }

    package init() {}

    package static func isEnabled(_ timer: String) -> Bool {
        Path.isTaken("/etc/systemd/system/timers.target.wants/" + timer)
    }

    package static func remedy(for timer: String) -> String {
        "Run `systemctl enable --now \(timer.shellWord)`, unless cron does its job."
    }

    /// Whether it runs now, and also after the next boot.
    package func isRunning(_ timer: String) -> Bool {
        guard Systemd.isRunning, Self.isEnabled(timer) else { return false }
        // Status reports a systemd that does not respond, and must not blame the timer.
        guard case .success(let units) = units else { return true }
        return units.active.contains(timer)
    }

    /// The variables that systemd gives a timer's service, except those of its options file.
    package static func environment(of timer: String) throws -> [String: String] {
        try Systemd.environment(ofService: timer.dropLast(".timer".count) + ".service")
    }
}
