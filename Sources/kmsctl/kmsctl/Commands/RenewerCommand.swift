// SPDX-License-Identifier: Apache-2.0
import ArgumentParser
import CommandSupport
import KMSAdmin
import KMSChains
import KMSClient
import KMSFleet
import KMSHealth
import KMSRenewal
import KMSServing
import KMSSites
import KMSSupport

struct RenewerStateOption: ParsableArguments {
    @Option(
        help: ArgumentHelp(
            "Directory of this machine's renewers. Default: \(RenewerFolder.defaultDirectory).", valueName: "directory")
    )
    var state: String?

    func validate() throws {
        guard state != "" else { throw ValidationError("The --state path is empty.") }
    }
}

struct RenewerCommand: ParsableCommand {
    static var configuration: CommandConfiguration {
        CommandConfiguration(
            commandName: "renewer", abstract: "Let one machine renew the certificates of a group's sites.",
            subcommands: [Setup.self, RenewerRunCommand.self, Remove.self])
    }

    struct Setup: ParsableCommand {
        static var configuration: CommandConfiguration {
            CommandConfiguration(
                abstract: "Make this machine the renewer of a group.",
                discussion: """
                    Run it as root, and logged in as an administrator. It creates the group if necessary, an app, an \
                    ACME account, and one timer for all present and future sites. It accepts the CA's terms of \
                    service. A repeat updates the options that it names, and keeps the others. For example:

                      kmsctl renewer setup --group web --acme-email admin@example.com

                    With OpenBao or Vault, the group is a Transit mount, and the app is a role. Set BAO_ADDR or VAULT_ADDR \
                    and an administrator's token. Without these, it uses the module's credential, and needs --no-timer.
                    """)
        }

        enum KeyChoice: String, WordArgument { case keep, replace }

        @Option(help: ArgumentHelp("Group of the web servers.", valueName: "name"), transform: ObjectName.parse)
        var group: String
        @Option(
            help: ArgumentHelp(
                "Contact of the ACME account. Required the first time, unless you add --no-acme.", valueName: "address")
        )
        var acmeEmail: String?
        @Flag(help: "Set it up without ACME and lego, only for sites with a CA in the KMS.")
        var noAcme: Bool = false
        @Option(help: ArgumentHelp("ACME directory for new sites. Default: Let's Encrypt.", valueName: "url"))
        var acmeServer: String?
        @Option(
            help: ArgumentHelp(
                "The web servers' port at which the CA's HTTP challenges arrive. Default: 80.", valueName: "port"))
        var httpPort: UInt16?
        @Option(
            help: ArgumentHelp(
                "If the KMS keeps no reports: how long a new name or account waits for the web servers' sync. Default: 6m.",
                valueName: "duration"))
        var syncWait: DurationOption?
        @Option(
            help:
                "What a renewal does with an imported key. Default: replace it, unless the site has a fallback KMS. Keep pinned keys."
        )
        var importedKeys: KeyChoice?
        @Option(help: ArgumentHelp("Apply --imported-keys only to this site. Repeatable.", valueName: "name"))
        var site: [String] = []
        @OptionGroup var directory: RenewerStateOption
        @Flag(help: "Do not enable the systemd timer. Run `kmsctl renewer run` from cron instead.")
        var noTimer: Bool = false
        @Flag(
            help: "Take the group from another machine. Its API key ends, and the web servers follow the new account.")
        var replace: Bool = false
        @Flag(help: "Replace the ACME account and the API key, as after a break-in.")
        var newAccount: Bool = false
        @OptionGroup var documents: PrintOption
        @Argument(
            parsing: .postTerminator,
            help: "Further options for lego, such as --dns PROVIDER. They replace all earlier ones.")
        var legoOptions: [String] = []
        @OptionGroup var options: ConnectionOptions

        private struct Result: Encodable {
            let group: String
            let app: String?
            let thumbprint: String
            let acme_server: String
            let group_created: Bool
        }

        func validate() throws {
            let own: [String] = [
                "--group", "--http-port", "--sync-wait", "--replace", "--new-account", "--json", "--imported-keys",
                "--site",
            ]
            try ACMEArguments.validate(email: acmeEmail, server: acmeServer, lego: legoOptions, own: own)
            guard try !LegoOptions(legoOptions).servesChallenge else {
                throw ValidationError("Omit lego's --http and --tls options: the web servers answer HTTP challenges.")
            }
            if !site.isEmpty, importedKeys == nil { throw ValidationError("--site needs --imported-keys.") }
            if noAcme, acmeEmail != nil { throw ValidationError("--no-acme takes no --acme-email.") }
            if httpPort == 0 { throw ValidationError("--http-port must be from 1 to 65535.") }
        }

        func run() throws {
            if documents.isChosen {
                return try documents.show(options.target(for: .fleet(group: group)).slot.renewerDocuments, options)
            }
            var settings: RenewerSetup.Options = RenewerSetup.Options()
            settings.email = acmeEmail
            settings.omitsACME = noAcme
            settings.acmeServer = acmeServer
            settings.httpPort = httpPort
            settings.syncWait = syncWait?.seconds
            settings.legoOptions = Environment.arguments.contains("--") ? legoOptions : nil
            settings.importedKeys = importedKeys.map { $0 == .keep ? .keep : .replace }
            settings.sites = site
            settings.usesTimer = !noTimer
            settings.replaces = replace
            settings.needsNewAccount = newAccount
            let kms: any KeyManager = try options.connect(for: .fleet(group: group))
            defer { kms.close() }
            let done: RenewerSetup.Result = try RenewerSetup(group: group, state: directory.state, kms, options)
                .run(settings)
            if done.isChanged { LocalSync.run(key: nil, group: done.settings.groupID, { kms }, options) }
            let result: Result = Result(
                group: done.settings.group, app: done.app, thumbprint: done.settings.account,
                acme_server: done.settings.acmeServer, group_created: done.hasNewGroup)
            try Output.show(result, changed: done.isChanged, asJSON: options.json) {
                lines(
                    for: done,
                    handover: done.settings.email == nil ? nil : handover(inGroup: done.settings.groupID, kms)
                ).printableText
            }
        }

        /// The step for the servers that still renew by themselves.
        private func handover(inGroup id: String?, _ kms: any KeyManager) -> String? {
            let sites = ((try? GroupContents(kms))?.sites ?? []).filter { $0.groupID == id }
            let servers = sites.selfRenewingServers
            guard let first = servers.first else { return nil }
            return "These servers still renew by themselves: \(Output.firstFew(servers))."
                + " To hand over their sites, begin with: kmsctl server add \(first.shellWord)"
        }

        private func lines(for done: RenewerSetup.Result, handover: String?) -> [String] {
            let group: String = done.settings.group
            guard done.isChanged else {
                return ["This machine is the renewer of the group \(group); nothing was changed."]
            }
            let others: String = done.otherGroups.isEmpty ? "" : " Other groups: \(Output.firstFew(done.otherGroups))."
            var lines: [String] = done.hasNewGroup ? ["Created the group \(group).\(others)"] : []
            let source = done.settings.email == nil ? "need --issuer" : "use \(done.settings.acmeServer)"
            lines.append("This machine renews the sites of the group \(group). New ones \(source).")
            lines.append(
                noTimer
                    ? "Run `\(RenewerTimer.command(state: directory.state))` every five minutes."
                    : "\(RenewerTimer.name) checks them every five minutes.")
            if let importedKeys {
                let scope = site.isEmpty ? "" : " of " + site.joined(separator: ", ")
                lines.append("Renewals \(importedKeys.rawValue) the imported keys\(scope).")
            }
            let following: String = "Each web server follows the new ACME account at its next sync."
            switch (done.replacesAccount, done.app) {
            case (true, nil): lines.append(following)
            case (true, _): lines.append("The old API key has ended. " + following)
            case (false, nil): lines.append("To add a site, run: kmsctl site add NAME")
            case (false, _):
                lines.append(handover ?? "To add a web server, run: kmsctl server add NAME --group \(group.shellWord)")
            }
            return lines
        }
    }

    struct Remove: ParsableCommand {
        static var configuration: CommandConfiguration {
            CommandConfiguration(
                abstract: "Delete a group's renewer: its app, its record, and its files on this machine.")
        }

        @OptionGroup var options: ConnectionOptions
        @Option(help: ArgumentHelp("Group of the web servers.", valueName: "name"), transform: ObjectName.parse)
        var group: String
        @OptionGroup var directory: RenewerStateOption
        @Flag(help: "Succeed if the group has no renewer.")
        var ifExists: Bool = false
        @OptionGroup var deletion: DeletionOptions

        private struct Result: Encodable {
            let group: String
            let unrenewed_sites: [String]
        }

        func run() throws {
            let kms: any KeyManager = try options.connect(for: .fleet(group: group))
            defer { kms.close() }
            let setup: RenewerSetup = try RenewerSetup(group: group, state: directory.state, kms, options)
            let exists: Bool = setup.exists
            guard exists || ifExists else {
                throw CommandFailure(
                    .notFound, "the group \"\(group)\" has no renewer", remedy: "See `kmsctl server list`.")
            }
            let host: String? = setup.otherHost
            let sites = try setup.sites().map(\.title)
            let parts = setup.parts.joined(separator: ", ")
            if exists {
                let notice: String? = sites.isEmpty ? nil : "nothing will renew \(Output.firstFew(sites))"
                let thing: Deletion = Deletion(
                    kind: "the renewer of", id: "on \(host ?? "this machine"): \(parts)", name: group, path: "",
                    idKey: "", notice: notice
                )
                FileUsers.warnings(aboutSitesOf: Set(try setup.sites().map(\.key))).forEach(Output.note)
                try deletion.confirm([thing], when: "", options)
                try setup.remove()
            }
            try Output.show(Result(group: group, unrenewed_sites: sites), changed: exists, asJSON: options.json) {
                guard exists else { return Output.printable("The group \(group) has no renewer; nothing was changed.") }
                let rest: String? = host.map { " Run this command on \($0) too, to delete its files and its timer." }
                return Output.printable("Removed the renewer of the group \(group): \(parts)." + (rest ?? ""))
            }
        }
    }
}
