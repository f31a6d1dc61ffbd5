// SPDX-License-Identifier: Apache-2.0
import ArgumentParser
import CommandSupport
import KMSNginx

struct NginxBlocks: ParsableCommand {
    static var configuration: CommandConfiguration {
        CommandConfiguration(
            commandName: "blocks", abstract: "Print the server blocks of NGINX's http context as JSON.",
            discussion: "Unlike `nginx -T`, it works while a certificate file is missing. The Ansible playbook uses it."
        )
    }

    @OptionGroup var nginx: NginxOption

    private struct Server: Encodable {
        let file: String?
        let names: [String]
        let listen: [[String]]
        let certificates: [String]
    }

    private struct Result: Encodable {
        let includes: [String]
        let servers: [Server]
    }

    func run() throws {
        let local = try LocalNginx(path: nginx.nginxConf)
        let configuration = local.configuration
        guard let http = configuration.blocks.first(where: { $0.name == "http" }) else {
            throw CommandFailure(.input, "\(local.path) has no http block", remedy: "Check --nginx-conf.")
        }
        let servers = configuration.servers(in: ["http"]).map { configuration.blocks[$0] }.map { block in
            Server(
                file: block.first?.file, names: Array((block.directives["server_name"] ?? []).joined()),
                listen: block.directives["listen"] ?? [],
                // Inline data can contain a private key.
                certificates: configuration.values(of: "ssl_certificate", in: block).filter { !$0.hasPrefix("data:") }
                    .map(configuration.resolve))
        }
        let includes = (http.directives["include"] ?? []).compactMap(\.first).map(configuration.resolve)
        try Output.line(Result(includes: includes, servers: servers))
    }
}
