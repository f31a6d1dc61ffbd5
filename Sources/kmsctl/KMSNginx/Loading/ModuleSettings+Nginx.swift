// SPDX-License-Identifier: Apache-2.0
import CommandSupport
import KMSClient
import KMSServing

extension ModuleSettings {
    package static func isOutdated(in nginx: LocalNginx) throws -> Bool {
        try nginx.configuration.runsWithOtherSettings(than: load().digest)
    }

    /// Fails if NGINX started with other settings. A handshake would then prove nothing about this KMS.
    package static func checkLoaded(by nginx: LocalNginx) throws {
        if try isOutdated(in: nginx) { throw lackOfRestart }
    }

    package static var lackOfRestart: CommandFailure {
        CommandFailure(
            .input, "the running NGINX has other KMS settings than \(path), and a reload does not read them",
            remedy: "Restart NGINX with `\(NginxProgram.restartCommand)`, and run this command again.")
    }

}

extension LocalNginx {
    var connectCommand: String { "kmsctl nginx adopt NAME.kms" + option }

    /// How this server gets a new credential, if a server file has installed the current one.
    package var credentialRemedy: String? {
        guard (try? SiteList(self))?.connection != nil else { return nil }
        return ModuleSettings.repairRemedy(with: connectCommand, isRefused: true)
    }
}
