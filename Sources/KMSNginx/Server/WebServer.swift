// SPDX-License-Identifier: Apache-2.0
import CommandSupport
import KMSAdmin
import KMSSupport

/// How the agent tests, reloads and reaches the server that uses its file.
package struct WebServer {
    let control: any ServerControl
    /// The operator's commands, which can show that the server is NGINX. The reload command is first.
    private var commands: [String] = []
    package var nginxConfiguration: String?
    /// The address for the handshake, if not one from NGINX's configuration.
    package var address: SocketAddress?
    package var confirms: Bool = true

    package init(test: String, reload: String) {
        control = ShellControl(testCommand: test) { reload }
        commands = [reload, test]
    }

    init(_ control: any ServerControl, nginxConfiguration: String) {
        self.control = control
        self.nginxConfiguration = nginxConfiguration
    }

    /// Whether it is an error if NGINX is stopped or does not use the file.
    package var isNginx: Bool { nginxConfiguration != nil || commands.prefix(1).contains(where: Self.namesNginx) }

    /// Returns nil if this machine has no configuration, as when NGINX runs in a container.
    package func uses() throws -> CertificateUses? {
        guard confirms else { return nil }
        do {
            return CertificateUses(try NginxConfiguration(path: nginxConfiguration ?? impliedConfiguration))
        } catch {
            guard nginxConfiguration != nil else { return nil }
            throw CommandFailure(.input, "cannot read \(error.path): \(error.reason)", remedy: "Check --nginx-conf.")
        }
    }

    private var impliedConfiguration: String {
        for command in commands {
            let words = Self.words(command).drop { !Self.namesNginx($0) }
            func value(_ option: String) -> String? { words.drop { $0 != option }.dropFirst().first }
            if let file = value("-c") ?? value("-tc") {
                return file.hasPrefix("/") ? file : "\(value("-p") ?? ".")/\(file)"
            }
        }
        let usual = NginxConfiguration.defaultPath
        return GivenFile.exists(usual) || !isNginx ? usual : NginxProgram()?.configurationPath ?? usual
    }

    private static func words(_ command: String) -> [String] {
        (command.shellWords ?? []).flatMap { $0.split(separator: ";").map(String.init) }
    }

    private static func namesNginx(_ command: String) -> Bool {
        words(command).contains { ["nginx", "nginx.service"].contains($0.split(separator: "/").last) }
    }
}
