// SPDX-License-Identifier: Apache-2.0
import CommandSupport
import KMSHealth
import KMSSupport

extension RenewerTimer {

    /// The command that does the timer's job.
    package static func command(state: String?) -> String {
        "kmsctl renewer run" + (isDefault(state) ? "" : " --state " + RenewerFolder.directory(state).shellWord)
    }

    package static func isDefault(_ state: String?) -> Bool {
        RenewerFolder.directory(state).realPath == RenewerFolder.defaultDirectory.realPath
    }

    package static func checkAvailable(state: String?, variables: [String: String]) throws {
        let cause: String
        if !isDefault(state) {
            cause = "reads only \(RenewerFolder.defaultDirectory)"
        } else if !Systemd.isRunning || (try? Systemd.systemctl("cat", name)) == nil {
            cause = "is not installed, or systemd is not running"
        } else {
            return try checkReadable(variables)
        }
        throw CommandFailure(
            .input, "nothing would start the renewals, because \(name) \(cause)",
            remedy: "Run `\(command(state: state))` from cron every five minutes, and add --no-timer.")
    }

    private static func checkReadable(_ variables: [String: String]) throws {
        let files: [Substring] = variables["LEGO_CA_CERTIFICATES"]?.split(separator: ":") ?? []
        if let file = files.first(where: { $0.hasPrefix("/tmp/") || $0.hasPrefix("/var/tmp/") }) {
            throw CommandFailure(
                .input, "the timer cannot read \(file), because it has a temporary directory of its own",
                remedy: "Move the file to /etc/kms-pkcs11, and set LEGO_CA_CERTIFICATES to its new path.")
        }
    }

}
