// SPDX-License-Identifier: Apache-2.0
import CommandSupport
import KMSAdmin
import KMSClient
import KMSNginx
import KMSSupport

extension Diagnosis {
    /// Warns if the running NGINX has other libraries or settings than those that doctor tests.
    mutating func nginxRestart(_ setup: NginxSetup, settingsFile: String, digest: SettingsDigest) {
        guard setup.isStrict else { return }
        if let libraries = NginxProcess(setup.configuration)?.replacedLibraries, !libraries.isEmpty {
            warn(
                .nginx, slot: nil, subject: setup.path,
                "NGINX still runs libraries that have been replaced: \(Output.firstFew(libraries))",
                remedy: "Restart NGINX with `\(NginxProgram.restartCommand)`.")
        }
        guard LoadedState(setup.configuration)?.hasOtherSettings(than: digest) == true else { return }
        warn(
            .nginx, slot: nil, subject: settingsFile,
            "the running NGINX does not use the current settings of \(settingsFile)",
            remedy: "Restart NGINX. A reload rereads credential files, but not the settings.")
    }
}
