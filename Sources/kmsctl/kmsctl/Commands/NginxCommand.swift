// SPDX-License-Identifier: Apache-2.0
import ArgumentParser
import KMSAdmin
import KMSSites

struct NginxCommand: ParsableCommand {
    static var configuration: CommandConfiguration {
        CommandConfiguration(
            commandName: "nginx",
            abstract: "Move the keys of this machine's NGINX into the KMS, and renew its certificates.",
            subcommands: [
                NginxAdopt.self, NginxStatus.self, NginxSync.self, NginxCheck.self, DeleteKeyFiles.self, Remove.self,
                NginxBlocks.self,
            ])
    }

    struct DeleteKeyFiles: ParsableCommand {
        static var configuration: CommandConfiguration {
            CommandConfiguration(
                abstract: "Delete the original key files of adopted sites, after a test signature in the KMS.")
        }

        @OptionGroup var options: ConnectionOptions
        @OptionGroup var sites: SiteOption
        @OptionGroup var change: SiteChangeOptions
        @Flag(help: "Also delete a file that NGINX's configuration or a file under /etc appears to use.")
        var allowUsed: Bool = false
        @Flag(help: "Also delete a file that has changed since the adoption. Its key may not be in the KMS.")
        var allowChanged: Bool = false
        @Flag(help: "Also delete a file whose key is in no tested backup that kmsctl knows of.")
        var allowNoBackup: Bool = false

        func run() throws {
            let overrides = KeyFileDeletion.Overrides(used: allowUsed, changed: allowChanged, noBackup: allowNoBackup)
            try change.run(asJSON: options.json) { nginx in
                try KeyFileDeletion(nginx, sites: sites.names, overrides) { SharedSession(slot: $0, options) }
            }
        }
    }

    struct Remove: ParsableCommand {
        static var configuration: CommandConfiguration {
            CommandConfiguration(
                abstract: "Delete the files, renewal and metrics of an adopted site whose server blocks are gone.")
        }

        @Argument(help: ArgumentHelp("Server names of the sites.", valueName: "name"))
        var names: [String]
        @Flag(help: "With --yes, also delete a file that another program appears to use.")
        var allowUsed: Bool = false
        @OptionGroup var change: SiteChangeOptions
        @OptionGroup var options: ConnectionOptions

        func run() throws {
            try change.run(asJSON: options.json) {
                try SiteRelease($0, sites: names, for: .removal, reportingWith: options)
                    .refusingHazards(without: change.isUnattended && !allowUsed ? "--allow-used" : nil)
            }
        }
    }
}
