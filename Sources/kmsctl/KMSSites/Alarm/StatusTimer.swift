// SPDX-License-Identifier: Apache-2.0
import CommandSupport

/// The systemd timer that runs `kmsctl status --alarm`. It comes and goes with the timers of sync and renewer.
package enum StatusTimer {
    package static var name: String { "kms-status.timer" }

    package static var isRunning: Bool { Timers().isRunning(name) }

    /// Returns whether it was not running. An operator can mask the timer, or have copied only the other units.
    @discardableResult
    static func enable() throws -> Bool {
        guard canBeEnabled else { return false }
        try Timers.systemctl("enable", "--now", name)
        try Timers.systemctl("is-active", name)
        return true
    }

    static var canBeEnabled: Bool {
        guard Timers.hasSystemd, !isRunning else { return false }
        return (try? Timers.systemctl("show", "--value", "--property=LoadState", name)) == "loaded\n"
    }

    static func disableIfAlone() throws {
        guard Timers.isEnabled(name), ![SyncTimer.name, RenewerTimer.name].contains(where: Timers.isEnabled) else {
            return
        }
        try Timers.systemctl("disable", "--now", name)
        _ = try? Timers.systemctl("reset-failed", "kms-status.service")
    }

    /// The lines with which a setup ends, unless the operator has named an alarm command.
    package static var advice: [String] {
        guard !PrivateFile.exists(Alarm.file) else { return [] }
        let schedule =
            isRunning ? "\(name) checks the sites every 15 minutes." : "Run `kmsctl status --alarm` every 15 minutes."
        return [
            "\(schedule) To receive its alarms by mail, run:", "  " + Alarm.example, "  kmsctl status --test-alarm",
        ]
    }
}
