// SPDX-License-Identifier: Apache-2.0
import CommandSupport
import KMSAdmin
import KMSSupport

/// How the agent tests, reloads and reaches the server that uses its file.
package struct WebServer {
    package let testCommand: String
    package let reloadCommand: String
    package var nginxConfiguration: String?
    /// The address for the handshake, if not one from NGINX's configuration.
    package var address: SocketAddress?
    package var confirms: Bool = true

    package init(test: String, reload: String) { (testCommand, reloadCommand) = (test, reload) }

    /// Whether it is an error if NGINX is stopped or does not use the file.
    var isNginx: Bool { nginxConfiguration != nil || Self.namesNginx(reloadCommand) }

    func run(_ command: String) throws(Subprocess.Failure) {
        try Subprocess.run(["/bin/sh", "-c", command], environment: .module, seconds: 300)
    }

    /// Returns nil if this machine has none, as when NGINX runs in a container.
    func configuration() throws -> NginxConfiguration? {
        do {
            return try NginxConfiguration(path: nginxConfiguration ?? impliedConfiguration)
        } catch {
            guard nginxConfiguration != nil else { return nil }
            throw CommandFailure(.input, "cannot read \(error.path): \(error.reason)", remedy: "Check --nginx-conf.")
        }
    }

    private var impliedConfiguration: String {
        for command in [reloadCommand, testCommand] {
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
