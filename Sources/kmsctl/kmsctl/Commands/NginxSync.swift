// SPDX-License-Identifier: Apache-2.0
import ArgumentParser
import CommandSupport
import KMSAdmin
import KMSFleet
import KMSNginx
import KMSSites

struct NginxSync: ParsableCommand {
    static var configuration: CommandConfiguration {
        CommandConfiguration(
            commandName: "sync", abstract: "Renew and deploy the certificates of all sites and services.",
            discussion:
                "It renews the adopted sites that are due, and deploys the stored chains. It repairs what differs, or fails and names it. It prints nothing if nothing has changed."
        )
    }

    @OptionGroup var options: ConnectionOptions
    @OptionGroup var nginx: NginxOption
    @OptionGroup var sites: SiteOption
    @Flag(help: "Renew the --site even if its certificate is not due.")
    var force: Bool = false
    @Option(
        help: ArgumentHelp(
            "Move the --site to this key in the KMS. The old key serves until the new one has a certificate.",
            valueName: "name"),
        transform: ObjectName.parse)
    var key: String?
    @OptionGroup var domains: DomainOptions
    @OptionGroup var downgrade: DowngradeOption
    @OptionGroup var report: RunReport
    @Flag(help: "Show the steps, and change nothing. The CA is not asked.")
    var dryRun: Bool = false
    @Flag(help: "Only write the files without which NGINX cannot start. If none is missing, the KMS is not asked.")
    var beforeStart: Bool = false

    func validate() throws {
        if beforeStart, dryRun || !sites.names.isEmpty || report.metricsFile != nil {
            throw ValidationError("--before-start takes only --nginx-conf and the options of the connection.")
        }
        if force || downgrade.allowDowngrade, sites.names.isEmpty {
            throw ValidationError("--force and --allow-downgrade need --site.")
        }
        if key != nil, sites.names.count != 1 { throw ValidationError("--key needs exactly one --site.") }
        if !domains.names.isEmpty, sites.names.count != 1 {
            throw ValidationError("--domain needs exactly one --site.")
        }
    }

    func run() throws {
        guard !beforeStart else {
            return try SyncReport.finish(BootSync.run(nginx.nginxConf, options), asJSON: options.json)
        }
        var settings = SiteSync.Options()
        settings.renewal.names = domains.names
        settings.renewal.newKey = key
        settings.renewal.isForced = force
        settings.renewal.allowsDowngrade = downgrade.allowDowngrade
        settings.checksAll = !sites.names.isEmpty
        settings.coversGroup = options.slot == nil
        settings.metricsFile = report.metricsFile
        let local = try reporting(.startFails) { try machine() }
        try local.whileLocked { nginx in
            CAUpdate.updateModule(isDryRun: dryRun)
            let observer = try reporting(.runFailed) { try Observer(SiteHost(nginx, options)) }
            if !dryRun { SiteUpgrade.run(observer) }
            let chosen = try sites.inSlot(of: options, observer.inventory.syncedSites(named: sites.names))
            let sync = SiteSync(observer, options: settings)
            if dryRun {
                try SyncReport.show(plan: sync.plan(chosen), files: sync.plannedFiles(), asJSON: options.json)
            } else {
                let outcomes = try reporting(.runFailed) { try sync.run(chosen) }
                if options.json { try SyncReport.show(configured: sync.configuredFiles) }
                try SyncReport.show(outcomes, asJSON: options.json)
                try SyncReport.fail(outcomes, includesNeeds: true, asJSON: options.json)
                if let failure = sync.failure { throw failure }
            }
        }
    }

    private func machine() throws -> LocalNginx {
        guard nginx.nginxConf == nil else { return try LocalNginx(path: nginx.nginxConf) }
        do {
            return try LocalNginx.ifServing() ?? LocalNginx(path: nil)
        } catch {
            if !dryRun { LocalSync.runServicesAlone(options) }
            throw error
        }
    }

    /// Tells the KMS of an error that ends a run of all sites before its report.
    private func reporting<Value>(_ kind: FindingKind, _ body: () throws -> Value) throws -> Value {
        do {
            return try body()
        } catch {
            if !dryRun, sites.names.isEmpty, options.slot == nil {
                SentReports.resend(with: Finding(kind, error), nginxConfiguration: nginx.nginxConf, options)
            }
            throw error
        }
    }
}
