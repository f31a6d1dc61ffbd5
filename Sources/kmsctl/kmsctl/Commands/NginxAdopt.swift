// SPDX-License-Identifier: Apache-2.0
import ArgumentParser
import CommandSupport
import KMSAdmin
import KMSNginx
import KMSServing
import KMSSites
import KMSTransport

struct NginxAdopt: ParsableCommand {
    static var configuration: CommandConfiguration {
        CommandConfiguration(
            commandName: "adopt", abstract: "Move a running NGINX's keys into the KMS.",
            discussion: """
                Run it as root on the web server, with the file from `kmsctl server add`. For example:

                  kmsctl nginx adopt web1.kms

                The group's renewer takes over from certbot or acme.sh, so run `kmsctl renewer setup` first.

                kmsctl shows its plan and asks. If a step fails, it restores the configuration. The key files stay until \
                `kmsctl nginx delete-key-files`. A repeat verifies and repairs the adopted sites.
                """)
    }

    @Argument(
        help:
            "File from `kmsctl server add`. Default: the configured slot; --api-key-file then applies only to the imports."
    )
    var file: String?
    @OptionGroup var sites: SiteOption
    @Option(help: ArgumentHelp("Leave the site with this server name as it is. Repeatable.", valueName: "name"))
    var except: [String] = []
    @Flag(
        help:
            "Take over from an ACME client although its hooks or settings are lost. The plan lists them. With --undo --yes, accept the plan's warnings."
    )
    var acceptLoss: Bool = false
    @Flag(help: "Also adopt sites that another program renews. It must keep their keys.")
    var noRenewal: Bool = false
    @Flag(help: "Also adopt sites with an engine URI or a fake PEM file. Their keys stay in the KMS.")
    var engineKeys: Bool = false
    @Option(
        help: ArgumentHelp(
            "Without a renewer: let this server renew by itself, with this ACME account.", valueName: "address"))
    var acmeEmail: String?
    @Option(
        help: ArgumentHelp("ACME directory for sites whose CA is unknown, and for those of --site.", valueName: "url"))
    var acmeServer: String?
    @Option(help: ArgumentHelp("Local port at which the CA's HTTP challenges arrive.", valueName: "port"))
    var httpPort: UInt16 = 80
    @Option(
        help: ArgumentHelp(
            "Follow the chain files that another server publishes in this HTTPS folder. \"none\" ends that.",
            valueName: "url"))
    var chainUrl: String?
    @Flag(help: "Do not enable the systemd timer. Run `kmsctl nginx sync` from cron instead.")
    var noTimer: Bool = false
    @Flag(help: "Continue although httpd_can_network_connect is off, because your own SELinux rule lets NGINX connect.")
    var noSelinuxCheck: Bool = false
    @OptionGroup var directory: StateOption
    @Flag(help: "Return to the key files and to the former ACME client.")
    var undo: Bool = false
    @Flag(help: "Move this server to the KMS of the file, after `kmsctl key copy`. NGINX restarts without downtime.")
    var move: Bool = false
    @Flag(
        help: "Let the KMS of the file sign during outages, after `kmsctl key copy`. NGINX restarts without downtime.")
    var fallback: Bool = false
    @OptionGroup var change: SiteChangeOptions
    @Argument(parsing: .postTerminator, help: "Further options for lego, such as --dns PROVIDER.")
    var legoOptions: [String] = []
    @OptionGroup var options: ConnectionOptions

    func validate() throws {
        let own = [
            "--site", "--undo", "--nginx-conf", "--except", "--accept-loss", "--no-renewal", "--chain-url",
            "--engine-keys",
        ]
        try ACMEArguments.validate(email: acmeEmail, server: acmeServer, lego: legoOptions, own: own)
        if acmeEmail == nil, !legoOptions.isEmpty || httpPort != 80 || directory.state != nil {
            throw AdoptionOptions.missingEmail
        }
        if undo, !except.isEmpty { throw ValidationError("--undo does not take --except. Name the sites with --site.") }
        let hasOthers: Bool = undo || acmeEmail != nil || acmeServer != nil || !(sites.names + except).isEmpty
        if move || fallback, file == nil || (move && fallback) || hasOthers || chainUrl != nil {
            throw ValidationError("--move or --fallback takes a server file, and concerns all sites as they are.")
        }
        if chainUrl != nil, undo || acmeEmail != nil {
            throw ValidationError("--chain-url takes neither --undo nor --acme-email.")
        }
        _ = try chainFolder()
        if httpPort == 0 { throw ValidationError("--http-port must be from 1 to 65535.") }
        if file != nil,
            [options.endpoint, options.caFile, options.apiKeyFile, options.slot].contains(where: { $0 != nil })
        {
            throw ValidationError(
                "The server file selects the KMS, so omit --endpoint, --ca-file, --api-key-file and --slot.")
        }
    }

    /// Empty for "none".
    private func chainFolder() throws -> String? {
        do {
            return try chainUrl.map { $0 == "none" ? "" : try ChainDownloads.url($0).text }
        } catch {
            throw ValidationError("--chain-url: \(CommandFailure(error).message).")
        }
    }

    func run() throws {
        guard !undo else {
            return try change.run(asJSON: options.json) {
                try SiteRelease($0, sites: sites.names, for: .undo, reportingWith: options)
                    .refusingHazards(without: change.isUnattended && !acceptLoss ? "--accept-loss" : nil)
            }
        }
        var settings = AdoptionOptions()
        (settings.sites, settings.email, settings.acmeServer, settings.httpPort) = (
            sites.names, acmeEmail, acmeServer, httpPort
        )
        settings.exceptions = except
        settings.acceptsLoss = acceptLoss
        settings.acceptsNoRenewal = noRenewal
        settings.takesEngineKeys = engineKeys
        settings.checksSELinux = !noSelinuxCheck
        settings.legoOptions = legoOptions
        settings.stateDirectory = directory.state ?? settings.stateDirectory
        settings.usesTimer = !noTimer
        settings.chainURL = try chainFolder()
        if let file, !PrivateFile.exists(file), PrivateFile.exists(file + ".kms") {
            throw CommandFailure(.input, "there is no file \(file)", remedy: "Specify \(file).kms.")
        }
        var server = try file.map(ServerAccess.readFile)
        // A deployment tool can repeat this command with the same file for years.
        try server?.connection.renewCA(proxy: .fromEnvironment())
        if let server, move || fallback {
            return try change.run(asJSON: options.json) {
                try ConnectionChange($0, server, move ? .move : .fallback, options)
            }
        }
        try change.run(asJSON: options.json, first: { try LineRepair($0, options: settings) }) { nginx in
            let access =
                try server.map { try ServerAccess($0, after: SiteList(nginx).connection, options) }
                ?? ServerAccess(options)
            settings.allowsSkips = change.allowSkipped
            return try Adoption(nginx, MachineSettings(nil), access, options: settings)
        }
    }
}
