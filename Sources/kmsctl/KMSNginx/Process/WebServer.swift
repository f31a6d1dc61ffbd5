// SPDX-License-Identifier: Apache-2.0
import CommandSupport
import KMSAdmin
import KMSChains
import KMSServing
import KMSSupport

/// NGINX as the target of a deployment. With `agent deploy`, the operator's commands can name another program.
package struct WebServer: DeploymentTarget {
    package private(set) var control: any ServerControl
    /// The operator's commands, which can show that the server is NGINX.
    private var commands: (test: String, reload: String)?
    package var nginxConfiguration: String?
    /// The address for the handshake, if not one from NGINX's configuration.
    package var address: SocketAddress?
    package var confirms: Bool = true
    /// Nil until the configuration is read, and if this machine has none, as when NGINX runs in a container.
    package var uses: CertificateUses?

    package init(test: String, reload: String) {
        commands = (test, reload)
        control = Self.control(test: test, reload: reload, of: nil)
    }

    package init(_ control: any ServerControl, nginxConfiguration: String) {
        self.control = control
        self.nginxConfiguration = nginxConfiguration
    }

    private static func control(test: String, reload: String, of nginx: NginxConfiguration?) -> ShellControl {
        ShellControl(
            testCommand: test, environment: { .nginxTest }, reloadCommand: { reload },
            workers: { nginx.flatMap(NginxProcess.init)?.workers ?? [] })
    }

    /// Whether it is an error if NGINX is stopped or does not use the file.
    var isNginx: Bool { nginxConfiguration != nil || commands.flatMap { NginxCommandLine($0.reload) } != nil }

    package var testRemedy: String { isNginx ? "Fix the error that `nginx -t` prints." : "Fix the error above." }

    package func reread() throws -> WebServer {
        var current = self
        current.uses = try readUses()
        if let commands {
            current.control = Self.control(
                test: commands.test, reload: commands.reload, of: current.uses?.configuration)
        }
        return current
    }

    private func readUses() throws -> CertificateUses? {
        guard confirms else { return nil }
        let nginxCommands = [commands?.reload, commands?.test].compactMap { $0.flatMap(NginxCommandLine.init) }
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

    package func replacesWorkers(for file: String) -> Bool { uses?.isDynamic == true || uses?.contains(file) == true }

    package func check(_ chain: CertificateChain, in file: String) -> any ServedCheck {
        BlockCheck(file: file, chain: chain, server: self)
    }

    /// A refusal would let the site expire, and only clients that check the OCSP response fail.
    package func warnings(about file: String) -> [String] {
        guard let uses else { return [] }
        let all = uses.sites(using: file).compactMap { StaplingFile(of: $0, in: uses.configuration) }
        guard !all.isEmpty, let chain = try? CertificateChain(file: file) else { return [] }
        return all.filter { $0.isFor(chain) != true }.map(\.path).unique.map { path in
            "the ssl_stapling_file \(path) is not for the new certificate in \(file), so clients that check it fail. "
                + StaplingFile.remedy
        }
    }
}
