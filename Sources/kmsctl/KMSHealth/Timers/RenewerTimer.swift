// SPDX-License-Identifier: Apache-2.0
import CommandSupport

/// The systemd timer that runs `kmsctl renewer run` for all groups in the default state directory.
package enum RenewerTimer {
    package static var name: String { "kms-renewer.timer" }

    /// Returns whether it was not running.
    package static func enable() throws -> Bool {
        guard !Timers().isRunning(name) else { return false }
        try Systemd.systemctl("enable", "--now", name)
        try Systemd.systemctl("is-active", name)
        return true
    }

    package static func disable() throws {
        guard Systemd.isRunning, Timers.isEnabled(name) else { return }
        try Systemd.systemctl("disable", "--now", name)
        _ = try? Systemd.systemctl("reset-failed", "kms-renewer.service")
        try StatusTimer.disableIfAlone()
    }

}
