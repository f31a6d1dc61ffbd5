// SPDX-License-Identifier: Apache-2.0
import CommandSupport

/// The systemd timer that runs `kmsctl status --alarm`. It comes and goes with the timers of sync and renewer.
package enum StatusTimer {
    package static var name: String { "kms-status.timer" }

    package static var isRunning: Bool { Timers().isRunning(name) }

    /// Returns whether it was not running. An operator can mask the timer, or have copied only the other units.
    @discardableResult
    package static func enable() throws -> Bool {
        guard canBeEnabled else { return false }
        try Systemd.systemctl("enable", "--now", name)
        try Systemd.systemctl("is-active", name)
        return true
    }

    static var canBeEnabled: Bool {
        guard Systemd.isRunning, !isRunning else { return false }
        return (try? Systemd.systemctl("show", "--value", "--property=LoadState", name)) == "loaded\n"
    }

    static func disableIfAlone() throws {
        guard Timers.isEnabled(name), ![SyncTimer.name, RenewerTimer.name].contains(where: Timers.isEnabled) else {
            return
        }
        try Systemd.systemctl("disable", "--now", name)
        _ = try? Systemd.systemctl("reset-failed", "kms-status.service")
    }
}
