// SPDX-License-Identifier: Apache-2.0
import CommandSupport
import KMSAdmin
import KMSClient
import KMSFleet
import KMSNginx
import KMSSites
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
        judge(subject: settingsFile) { $0.probeSettings(digest, file: settingsFile, setup.configuration) }
    }
}
