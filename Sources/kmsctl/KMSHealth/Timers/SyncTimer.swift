// SPDX-License-Identifier: Apache-2.0
import CommandSupport
import KMSAdmin
import KMSSupport

/// The systemd timer that runs `kmsctl nginx sync`.
package enum SyncTimer {
    package static var name: String { "kms-nginx-sync.timer" }
    package static var optionsFile: String { "/etc/kms-pkcs11/nginx-sync.conf" }

    package static func isEnabled() -> Bool { Timers.isEnabled(name) }

    /// - Parameter option: what a command needs to select the machine's servers. The timer's has none.
    package static func command(with option: String) -> String { "kmsctl nginx sync" + option }

    package static func isAvailable(with option: String) -> Bool { (try? checkAvailable(with: option)) != nil }

    package static func checkAvailable(with option: String) throws {
        let cause: String
        if !option.isEmpty {
            cause = "reads only NGINX's default configuration"
        } else if !Systemd.isRunning || (try? Systemd.systemctl("cat", name)) == nil {
            cause = "is not installed, or systemd is not running"
        } else {
            return
        }
        throw CommandFailure(
            .input, "nothing would start the renewals, because \(name) \(cause)",
            remedy: "Run `\(command(with: option))` from cron every five minutes, and add --no-timer.")
    }

    package static func enable() throws {
        try Systemd.systemctl("enable", "--now", name)
        try Systemd.systemctl("is-active", name)
        try StatusTimer.enable()
    }

    package static func disable() throws {
        try Systemd.systemctl("disable", "--now", name)
        _ = try? Systemd.systemctl("reset-failed", "kms-nginx-sync.service")
        try StatusTimer.disableIfAlone()
    }
}
