// SPDX-License-Identifier: Apache-2.0
import ArgumentParser
import CommandSupport
import KMSAdmin
import KMSChains
import KMSModel
import KMSNginx
import KMSSites

struct NginxSync: ParsableCommand {
    static var configuration: CommandConfiguration {
        CommandConfiguration(
            commandName: "sync", abstract: "Renew and deploy the certificates of all sites, with one reload.",
            discussion:
                "It renews the adopted sites that are due, and updates each kms-KEY.pem of `kmsctl agent deploy`. It prints nothing if nothing has changed."
        )
    }

    @OptionGroup var options: ConnectionOptions
    @OptionGroup var nginx: NginxOption
    @OptionGroup var sites: SiteOption
    @Flag(help: "Renew the --site even if its certificate is not due.")
    var force: Bool = false
    @OptionGroup var domains: DomainOptions
    @OptionGroup var downgrade: DowngradeOption
    @OptionGroup var report: RunReport

    func validate() throws {
        if force || downgrade.allowDowngrade, sites.names.isEmpty {
            throw ValidationError("--force and --allow-downgrade need --site.")
        }
        if !domains.names.isEmpty, sites.names.count != 1 {
            throw ValidationError("--domain needs exactly one --site.")
        }
    }

    func run() throws {
        var settings = Renewal.Options()
        (settings.names, settings.isForced, settings.allowsDowngrade) = (domains.names, force, downgrade.allowDowngrade)
        let events = try LocalNginx(path: nginx.nginxConf).whileLocked {
            try SiteSync($0, options: settings, metricsFile: report.metricsFile).run(sites: sites.names, options)
        }
        // An outage is one line, however many sites it affects.
        var failures: [String: (failure: CommandFailure, sites: [String])] = [:]
        for event in events {
            switch event.result {
            case .failure(let failure): failures[failure.message, default: (failure, [])].sites.append(event.site)
            case .success(let chain):
                let expiry = Timestamp(seconds: chain?.expiry ?? 0).rfc3339
                let line = ["site": event.site, "event": "deployed", "file": event.file, "not_after": expiry]
                if options.json {
                    try Output.line(line)
                } else {
                    Output.print(Output.printable("\(event.site): certificate deployed, valid until \(expiry)"))
                }
            }
        }
        let all = failures.sorted { $0.key < $1.key }.map {
            CommandFailure($1.failure.code, "\(Output.firstFew($1.sites)): \($0)", remedy: $1.failure.remedy)
        }
        for failure in all.dropLast() { Output.report(failure, asJSON: options.json) }
        if let last = all.last { throw last }
    }
}
