// SPDX-License-Identifier: Apache-2.0
import ArgumentParser
import CommandSupport
import KMSAdmin
import KMSFleet
import KMSSites

struct SiteCommand: ParsableCommand {
    static var configuration: CommandConfiguration {
        CommandConfiguration(
            commandName: "site", abstract: "Manage the sites that the KMS holds for a group of web servers.",
            subcommands: [
                SiteAdd.self, SiteListCommand.self, SiteRenew.self, SiteRotate.self, SiteRemove.self, SiteCAA.self,
            ])
    }
}

/// Selects the site of a command.
struct SiteArgument: ParsableArguments {
    @Argument(help: "Server name or key of the site.")
    var name: String
    @Option(help: ArgumentHelp("Group of the site, if the KMS has several.", valueName: "name"))
    var group: String?

    func fleet(for effect: Need.Effect, _ options: ConnectionOptions, state: String?) throws -> FleetAccess {
        try Self.fleet(for: effect, site: name, group: group, options, state: state)
    }

    /// Fails if the name belongs to a site of another group.
    static func fleet(
        for effect: Need.Effect, site name: String?, group: String?, _ options: ConnectionOptions, state: String?
    )
        throws -> FleetAccess
    {
        let fleet = try FleetAccess(for: effect, options, state: state, site: name, group: group)
        guard let name, let group, !fleet.actsAsRenewer, let id = try fleet.kms().id(ofGroup: group),
            let site = try fleet.findSite(named: name), site.groupID != id
        else { return fleet }
        throw CommandFailure(
            .notFound, "\(site.title) is not in the group \"\(group)\"", remedy: "See `kmsctl site list`.")
    }
}

/// The options of a command that gets a certificate for a site.
struct SiteOrderOptions: ParsableArguments {
    @Option(help: ArgumentHelp("For a CA without ACME: write the CSR to this file.", valueName: "file"))
    var csr: String?
    @Option(
        help: ArgumentHelp(
            "How long to wait for the web servers, or for a renewer on another machine. Default: 25m.",
            valueName: "duration"))
    var wait: DurationOption?
    @Flag(help: "Do not wait for the web servers, or after failed orders.")
    var force: Bool = false
    @OptionGroup var directory: RenewerStateOption

    var siteWait: SiteWait { SiteWait(seconds: wait?.seconds ?? SiteWait.defaultSeconds, isForced: force) }

    func validate() throws { try PrivateFile.validate(csr, option: "--csr") }

    /// Fails before anything changes if the CSR could not be written.
    func checkPlace() throws {
        guard let csr else { return }
        try PrivateFile.checkPlace(csr)
        try PrivateFile.checkContent(of: csr, isOnly: "a CSR", labels: ["CERTIFICATE REQUEST"])
    }

    /// Writes the CSR, and returns the sentences that say what comes next.
    func write(_ request: String, forKey key: String) throws -> [String] {
        guard let csr else { return [] }
        try PrivateFile.write(Array(request.utf8), to: csr, mode: 0o644)
        return [
            "Wrote the CSR to \(csr). Store the CA's certificate, with its intermediates, by this command:",
            "  " + FleetAccess.importCommand(for: key),
        ]
    }
}

extension [String] {
    /// These lines as one text without control characters.
    var printableText: String { map { Output.printable($0) }.joined(separator: "\n") }
}
