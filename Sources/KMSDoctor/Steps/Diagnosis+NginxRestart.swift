// SPDX-License-Identifier: Apache-2.0
import CommandSupport
import KMSAdmin
import KMSClient
import KMSNginx
import KMSSupport

extension Diagnosis {
    /// Warns if the running NGINX has other settings than those that doctor tests.
    ///
    /// The NGINX module writes their digest to the start of a file beside the PID file.
    mutating func nginxRestart(_ setup: NginxSetup, settingsFile: String, digest: SettingsDigest) {
        guard setup.isStrict, setup.hasModule, NginxProcess(setup.configuration) != nil,
            let state = try? GivenFile(path: setup.configuration.pidFile + ".kms").bytes,
            let context = try? ToolContext.get(),
            !state.starts(with: digest.current(in: context).bytes)
        else { return }
        warn(
            .nginx, slot: nil, subject: settingsFile,
            "the running NGINX does not use the current settings of \(settingsFile)",
            remedy: "Restart NGINX. A reload rereads credential files, but not the settings.")
    }
}
