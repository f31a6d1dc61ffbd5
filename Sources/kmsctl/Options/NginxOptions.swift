// SPDX-License-Identifier: Apache-2.0
import ArgumentParser
import CommandSupport
import KMSNginx
import KMSSites

struct NginxOption: ParsableArguments {
    @Option(help: ArgumentHelp("NGINX's main configuration file. Default: NGINX's own.", valueName: "file"))
    var nginxConf: String?
}

struct SiteOption: ParsableArguments {
    @Option(
        name: .customLong("site"),
        help: ArgumentHelp("Only the site with this server name. Repeatable.", valueName: "name"))
    var names: [String] = []
}

/// Shows a plan, asks, and applies it.
struct SiteChangeOptions: ParsableArguments {
    @OptionGroup var nginx: NginxOption
    @Flag(help: "Show the plan, and change nothing.")
    var dryRun: Bool = false
    @Flag(name: .shortAndLong, help: "Do not ask for confirmation. Required if standard input is not a terminal.")
    var yes: Bool = false

    func run(asJSON: Bool, _ plan: (LocalNginx) throws -> any SiteChange) throws {
        Environment.disableCoreDumps()
        try LocalNginx(path: nginx.nginxConf).whileLocked { nginx in
            let change = try plan(nginx)
            if !dryRun {
                if !change.isEmpty, !(asJSON && yes) { Output.write(change.report.text + "\n\n") }
                if !change.isEmpty, !yes {
                    let confirmation = Confirmation(verb: "change")
                    try confirmation.requireTerminal()
                    try confirmation.ask("Continue?")
                }
                try change.apply()
            }
            try Output.show(change.report, asJSON: asJSON) {
                change.report.text + (dryRun ? "\nThis was a dry run, so nothing was changed." : "")
            }
        }
    }
}
