// SPDX-License-Identifier: Apache-2.0
import ArgumentParser
import CommandSupport
import KMSAdmin
import KMSFleet
import KMSNginx
import KMSRenewal
import KMSServing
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
        var request = Renewal.Options()
        request.names = domains.names
        request.newKey = key
        request.isForced = force
        request.allowsDowngrade = downgrade.allowDowngrade
        var settings = SiteSync.Options()
        settings.checksAll = !sites.names.isEmpty
        settings.coversGroup = options.slot == nil
        settings.metricsFile = report.metricsFile
        let machine = try Machine.local(nginx.nginxConf, options)
        let sync = RenewingSync(machine, settings, request: request) {
            try sites.inSlot(of: options, machine.syncedSites(named: sites.names))
        }
        sync.prepare = {
            // Without any server, this says what is missing.
            if machine.isEmpty { _ = try LocalNginx(path: nil) }
            CAUpdate.updateModule(isDryRun: dryRun)
            if !dryRun { SiteUpgrade.run(on: machine) }
        }
        let result = Result { try dryRun ? showPlan(of: sync) : show(sync.run()) }
        guard let failure = sync.last?.failure else { return try result.get() }
        // A site's failure can be the effect of the run's, but not of another server that cannot be read.
        if case .failure(let error) = result {
            if !machine.failedServers.isEmpty { Output.report(failure, asJSON: options.json) }
            throw error
        }
        throw failure
    }

    private func showPlan(of sync: RenewingSync) throws {
        let plan = try sync.plan()
        try SyncReport.show(plan: plan, files: sync.last?.plannedFiles() ?? [], asJSON: options.json)
    }

    private func show(_ sync: SiteSync) throws {
        if options.json { try SyncReport.show(configured: sync.configuredFiles) }
        try SyncReport.show(sync.outcomes, asJSON: options.json)
        try SyncReport.fail(sync.outcomes, includesNeeds: true, asJSON: options.json)
    }

}
