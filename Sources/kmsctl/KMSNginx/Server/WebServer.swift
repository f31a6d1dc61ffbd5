// SPDX-License-Identifier: Apache-2.0
import CommandSupport
import KMSAdmin
import KMSSupport

/// How kmsctl tests, reloads and reaches the server that uses a file.
package struct WebServer {
    package let control: any ServerControl
    /// The operator's commands, which can show that the server is NGINX. The reload command is first.
    private var commands: [String] = []
    package var nginxConfiguration: String?
    /// The address for the handshake, if not one from NGINX's configuration.
    package var address: SocketAddress?
    package var confirms: Bool = true
    /// The handshake with a server that is known to be another program than NGINX.
    private(set) var probe: TLSProbe?

    package init(test: String, reload: String) {
        control = ShellControl(testCommand: test, environment: { .nginxTest }, reloadCommand: { reload })
        commands = [reload, test]
    }

    package init(reload: String, probe: TLSProbe) {
        control = ShellControl(testCommand: "true", environment: { .basic }, reloadCommand: { reload })
        address = probe.address
        self.probe = probe
    }

    init(_ control: any ServerControl, nginxConfiguration: String) {
        self.control = control
        self.nginxConfiguration = nginxConfiguration
    }

    /// Whether it is an error if NGINX is stopped or does not use the file.
    package var isNginx: Bool { nginxConfiguration != nil || commands.first.flatMap(NginxCommandLine.init) != nil }

    /// Returns nil if this machine has no configuration, as when NGINX runs in a container.
    package func uses() throws -> CertificateUses? {
        guard confirms, probe == nil else { return nil }
        let nginxCommands = commands.compactMap(NginxCommandLine.init)
        do {
            let path = nginxConfiguration ?? nginxCommands.compactMap(\.configuration).first ?? usualConfiguration
            var configuration = try NginxConfiguration(path: path)
            configuration.command = nginxCommands.first { !$0.pathOptions.isEmpty }
            return CertificateUses(configuration)
        } catch {
            guard nginxConfiguration != nil || (isNginx && error.isSyntax) else { return nil }
            throw error.described(remedy: "Check --nginx-conf.")
        }
    }

    private var usualConfiguration: String {
        let usual = NginxConfiguration.defaultPath
        return GivenFile.exists(usual) || !isNginx ? usual : NginxProgram()?.configurationPath ?? usual
    }
}
