// SPDX-License-Identifier: Apache-2.0
import CommandSupport
import KMSAdmin
import KMSNginx
import KMSSupport

/// The systemd timer that runs `kmsctl nginx sync`.
enum SyncTimer {
    static var name: String { "kms-nginx-sync.timer" }
    static var optionsFile: String { "/etc/kms-pkcs11/nginx-sync.conf" }

    static func isEnabled(_ timer: String = name) -> Bool {
        Path.isTaken("/etc/systemd/system/timers.target.wants/" + timer)
    }

    static func command(for nginx: LocalNginx) -> String {
        "kmsctl nginx sync" + (nginx.isDefault ? "" : " --nginx-conf \(nginx.path.shellWord)")
    }

    static func checkAvailable(for nginx: LocalNginx) throws {
        let cause: String
        if !nginx.isDefault {
            cause = "reads only \(nginx.program.configurationPath)"
        } else if !Path.isTaken("/run/systemd/system") || (try? systemctl("cat", name)) == nil {
            cause = "is not installed, or systemd is not running"
        } else {
            return
        }
        throw CommandFailure(
            .input, "nothing would start the renewals, because \(name) \(cause)",
            remedy: "Run `\(command(for: nginx))` from cron every five minutes, and add --no-timer.")
    }

    static func enable() throws {
        try systemctl("enable", "--now", name)
        try systemctl("is-active", name)
    }

    static func disable() throws {
        try systemctl("disable", "--now", name)
        try? systemctl("reset-failed", "kms-nginx-sync.service")
    }

    private static func systemctl(_ arguments: String...) throws {
        let (output, failure) = try Subprocess.capture(environment: .basic) { _ in ["systemctl"] + arguments }
        guard let failure else { return }
        throw CommandFailure(
            .input, "`systemctl \(arguments.joined(separator: " "))` \(failure.reason): \(output)",
            remedy: "See `systemctl status \(name)`.")
    }
}
