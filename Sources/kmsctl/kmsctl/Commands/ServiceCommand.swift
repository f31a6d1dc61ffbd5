// SPDX-License-Identifier: Apache-2.0
import ArgumentParser
import CommandSupport
import KMSAdmin
import KMSFleet
import KMSNginx
import KMSServices
import KMSServing
import KMSSites

struct ServiceCommand: ParsableCommand {
    static var configuration: CommandConfiguration {
        CommandConfiguration(
            commandName: "service", abstract: "Let other TLS servers and clients on this machine follow a site.",
            subcommands: [Add.self, List.self, Pause.self, Resume.self, Remove.self])
    }

    struct Add: ParsableCommand {
        static var configuration: CommandConfiguration {
            CommandConfiguration(
                abstract: "Give a program a site's certificate, and keep it current.",
                discussion: """
                    Run it as root on the program's machine. For example:

                      kmsctl service add postfix --site mail.example.com

                    It prints the changes to the program's configuration, which it never edits. A repeat prints them again. \
                    `kmsctl nginx sync` deploys each new certificate, also on a machine without NGINX.
                    """)
        }

        @Argument(
            help: """
                \(ServiceProgram.all.map(\.name).joined(separator: ", ")), or your name for another program. That needs \
                --address, --user, and --unit or --reload-command. A site from `site add --client` needs only --user.
                """)
        var program: String
        @Option(help: ArgumentHelp("Server name of the site, or the name of its key.", valueName: "name"))
        var site: String
        @Option(
            help: ArgumentHelp("File from `kmsctl server add`, to connect a machine without NGINX.", valueName: "file"))
        var serverFile: String?
        @Option(
            help: ArgumentHelp(
                "One place where the program serves TLS. kmsctl finds its others. Default: a port that it listens on.",
                valueName: "[host:]port"))
        var address: String?
        @Option(
            name: .customLong("starttls"), help: ArgumentHelp("What it speaks there before TLS.", valueName: "protocol")
        )
        var startTLS: StartTLS?
        @Option(
            name: .customLong("except"),
            help: ArgumentHelp(
                "Do not watch this address, because the program only forwards it.", valueName: "[host:]port"))
        var exceptedAddresses: [String] = []
        @Option(
            name: .customLong("credential-file"),
            help: ArgumentHelp("The program's own credential, for a KMS other than kmsd.", valueName: "[slot=]file"))
        var credentialFiles: [String] = []
        @Flag(help: "The program does not serve the site there yet, so skip that test.")
        var newListener: Bool = false
        @Option(help: ArgumentHelp("The user who loads the key.", valueName: "name"))
        var user: String?
        @Option(help: ArgumentHelp("Its systemd unit, which gets the provider's variables.", valueName: "name"))
        var unit: String?
        @Option(
            help: ArgumentHelp("Shell command that reloads it. kmsctl runs it once as a test.", valueName: "command"))
        var reloadCommand: String?
        @Option(help: ArgumentHelp("A new path for the certificate, which becomes a link.", valueName: "file"))
        var certFile: String?
        @Option(help: ArgumentHelp("A new path for the key reference, which becomes a link.", valueName: "file"))
        var keyFile: String?
        @Option(help: ArgumentHelp("Follow this file or HTTPS URL. --site is then the key's name.", valueName: "file"))
        var chainFile: String?
        @Flag(help: "Do not enable the systemd timer. Run `kmsctl nginx sync` from cron instead.")
        var noTimer: Bool = false
        @OptionGroup var nginx: NginxOption
        @OptionGroup var options: ConnectionOptions

        func run() throws {
            var request = ServiceRequest(program: program)
            request.user = user
            request.unit = unit
            request.reloadCommand = reloadCommand
            request.address = address
            request.startTLS = startTLS
            request.certificateFile = certFile
            request.keyFile = keyFile
            request.chainFile = chainFile
            request.isNewListener = newListener
            request.exceptedAddresses = exceptedAddresses
            request.credentialFiles = credentialFiles
            let file = try serverFile.map(ServerAccess.readFile)
            let added = try ServiceCommand.changing(nginx, options) {
                try $0.add(request, site: site, file: file, usesTimer: !noTimer)
            }
            try Output.show(added.steps, changed: added.isNew, asJSON: options.json) {
                (added.steps.lines + [added.note].compactMap(\.self)).printableText
            }
        }
    }

    struct List: ParsableCommand {
        static var configuration: CommandConfiguration {
            CommandConfiguration(
                abstract: "List the services, after a handshake with each listener. It fails if one has a failure.")
        }

        @OptionGroup var nginx: NginxOption
        @OptionGroup var options: ConnectionOptions

        func run() throws {
            let programs = Survey.Scope(servers: { $0 != NginxServer.name })
            let survey = try Survey(.local(nginx.nginxConf, options), of: programs, .everySite)
            let statuses = survey.statuses
            let rows = StatusRow.all(statuses)
            try Output.show(rows, asJSON: options.json) {
                var table = Table("PROGRAM", "SITE", "ADDRESS", "KEY", "EXPIRES", "STATE")
                for (row, status) in zip(rows, statuses) {
                    table.add(
                        row.service, row.names.first, status.site.service.map(Self.addresses), row.key,
                        row.not_after.map { String($0.prefix { $0 != "T" }) }, row.state)
                }
                return table.text(empty: "This machine has no service.") + SiteProblem.all(in: statuses).text
            }
            if let damage = survey.unreadable.first?.cause { throw damage }
            if let problem = statuses.first(where: { $0.severity == .failure })?.problem {
                throw ExitCode(problem.code.exit.command.status)
            }
        }

        /// `service add` prints all of them.
        private static func addresses(of service: Service) -> String {
            let others = service.addresses.count - 1
            return (service.probe?.address.text ?? "(client)") + (others > 0 ? " and \(others) more" : "")
        }
    }

    struct Pause: ParsableCommand {
        static var configuration: CommandConfiguration {
            CommandConfiguration(
                abstract: "Say that a program is stopped on purpose, so that it raises no alarm.",
                discussion: "Sync keeps its files current, and does not start it. The pause ends when it runs again.")
        }

        @Argument(help: "Name of the program.")
        var program: String
        @OptionGroup var nginx: NginxOption
        @OptionGroup var options: ConnectionOptions

        func run() throws {
            let addresses = try ServiceCommand.changing(nginx, options) { try $0.pause(program: program, true) }
            try Output.show(["addresses": addresses], changed: true, asJSON: options.json) {
                "\(program) may be stopped at \(addresses.joined(separator: ", ")), until it runs again."
            }
        }
    }

    struct Resume: ParsableCommand {
        static var configuration: CommandConfiguration {
            CommandConfiguration(abstract: "End a pause, so that a stopped program raises an alarm again.")
        }

        @Argument(help: "Name of the program.")
        var program: String
        @OptionGroup var nginx: NginxOption
        @OptionGroup var options: ConnectionOptions

        func run() throws {
            let addresses = try ServiceCommand.changing(nginx, options) { try $0.pause(program: program, false) }
            try Output.show(["addresses": addresses], changed: true, asJSON: options.json) {
                "\(program) must run again."
            }
        }
    }

    struct Remove: ParsableCommand {
        static var configuration: CommandConfiguration {
            CommandConfiguration(
                abstract: "Delete a service's files, and end its credential. The site stays in the KMS.")
        }

        @Argument(help: "Name of the program.")
        var program: String
        @Option(help: ArgumentHelp("Only this one of its sites.", valueName: "name"))
        var site: String?
        @Flag(help: "Remove it although a file under /etc names its files, or the KMS cannot end its credential.")
        var force: Bool = false
        @OptionGroup var nginx: NginxOption
        @OptionGroup var options: ConnectionOptions

        func run() throws {
            let removed = try ServiceCommand.changing(nginx, options) {
                try $0.remove(program: program, site: site, isForced: force)
            }
            try Output.show(["sites": removed], changed: true, asJSON: options.json) {
                removed.map { "\(ServiceRequest(program: program).program) no longer follows \($0)." }.printableText
            }
        }
    }

    private static func changing<Value>(
        _ nginx: NginxOption, _ options: ConnectionOptions, _ body: (ServiceChange) throws -> Value
    )
        throws -> Value
    {
        Interruption.explain("interrupted; no program's configuration was changed. Repeat the command.")
        let machine = try Machine.local(nginx.nginxConf, options)
        return try machine.whileLocked { try body(ServiceChange(machine, options)) }
    }
}

extension StartTLS: ExpressibleByArgument {}
