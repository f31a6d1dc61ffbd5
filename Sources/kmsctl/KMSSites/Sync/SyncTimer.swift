// SPDX-License-Identifier: Apache-2.0
import CommandSupport
import KMSAdmin
import KMSNginx
import KMSSupport

/// The systemd timer that runs `kmsctl nginx sync`.
enum SyncTimer {
    static var name: String { "kms-nginx-sync.timer" }
    static var optionsFile: String { "/etc/kms-pkcs11/nginx-sync.conf" }

    static func isEnabled() -> Bool { Timers.isEnabled(name) }

    static func command(for nginx: LocalNginx) -> String { "kmsctl nginx sync" + nginx.option }

    static func isAvailable(for nginx: LocalNginx) -> Bool { (try? checkAvailable(for: nginx)) != nil }

    static func checkAvailable(for nginx: LocalNginx) throws {
        let cause: String
        if !nginx.isDefault {
            cause = "reads only \(nginx.program?.configurationPath ?? NginxConfiguration.defaultPath)"
        } else if !Systemd.isRunning || (try? Systemd.systemctl("cat", name)) == nil {
            cause = "is not installed, or systemd is not running"
        } else {
            return
        }
        throw CommandFailure(
            .input, "nothing would start the renewals, because \(name) \(cause)",
            remedy: "Run `\(command(for: nginx))` from cron every five minutes, and add --no-timer.")
    }

    static func enable() throws {
        try Systemd.systemctl("enable", "--now", name)
        try Systemd.systemctl("is-active", name)
        try StatusTimer.enable()
    }

    static func disable() throws {
        try Systemd.systemctl("disable", "--now", name)
        _ = try? Systemd.systemctl("reset-failed", "kms-nginx-sync.service")
        try StatusTimer.disableIfAlone()
    }
}
