// SPDX-License-Identifier: Apache-2.0
import CommandSupport
import Glibc
import KMSAdmin
import KMSClient
import KMSSupport

extension Diagnosis {
    /// Warns if the running NGINX has other settings than those that doctor tests.
    ///
    /// The NGINX module writes their digest to the start of a file beside the PID file.
    mutating func nginxRestart(_ setup: NginxSetup, settingsFile: String, digest: SettingsDigest) {
        let path = setup.configuration.values(of: "pid").first ?? "/run/nginx.pid"
        guard setup.isStrict, setup.hasModule, let text = try? GivenFile(path: path).bytes,
            let pid = pid_t(String(decoding: text.prefix { $0 > 32 }, as: UTF8.self)), pid > 0, kill(pid, 0) == 0,
            let state = try? GivenFile(path: path + ".kms").bytes, let context = try? ToolContext.get(),
            !state.starts(with: digest.current(in: context).bytes)
        else { return }
        warn(
            .nginx, slot: nil, subject: settingsFile,
            "the running NGINX does not use the current settings of \(settingsFile)",
            remedy: "Restart NGINX. A reload rereads credential files, but not the settings.")
    }
}
