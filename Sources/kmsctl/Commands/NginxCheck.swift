// SPDX-License-Identifier: Apache-2.0
import ArgumentParser
import CommandSupport
import KMSNginx
import KMSSites

struct NginxCheck: ParsableCommand {
    static var configuration: CommandConfiguration {
        CommandConfiguration(
            commandName: "check", abstract: "Test by handshakes that the running NGINX can sign with its KMS keys.",
            discussion: "It needs no credential. Each certificate costs one signature.")
    }

    @OptionGroup var nginx: NginxOption
    @OptionGroup var sites: SiteOption

    @Flag(help: "Print results and errors as JSON.")
    var json: Bool = false

    func run() throws {
        for target in try LocalNginx(path: nginx.nginxConf).checkSigning(sites: sites.names) {
            if json {
                try Output.line(["handshake": target, "event": "signed"])
            } else {
                Output.print(Output.printable("\(target): signed"))
            }
        }
    }
}
