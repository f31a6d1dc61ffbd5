// SPDX-License-Identifier: Apache-2.0
import CommandSupport

/// NGINX's systemd unit, where the vendors' recipes put the endpoint and the credential.
package enum NginxUnit {
    package static var name: String { "nginx.service" }

    /// The variables that NGINX gets at its next start; nil unless systemd starts it.
    package static func variables(of nginx: LocalNginx) -> [String: String]? {
        guard Systemd.isRunning, nginx.isDefault,
            let state = try? Systemd.systemctl("show", "--property=LoadState,MainPID", name).split(separator: "\n"),
            state.contains("LoadState=loaded")
        else { return nil }
        let wasStartedByHand = state.contains("MainPID=0") && NginxProcess(nginx.configuration) != nil
        return wasStartedByHand ? nil : try? Systemd.completeEnvironment(ofService: name)
    }
}

extension LocalNginx {
    /// The environment in which `nginx -t` shows whether NGINX would start.
    package var testEnvironment: ChildEnvironment { .nginxTest.selecting(from: NginxUnit.variables(of: self)) }
}
