// SPDX-License-Identifier: Apache-2.0
import ArgumentParser
import CommandSupport
import FortanixAPI
import Glibc
import KMSAdmin
import KMSClient
import KMSTransport

struct KeyCopy: ParsableCommand {
    static var configuration: CommandConfiguration {
        CommandConfiguration(
            commandName: "copy",
            abstract: "Copy keys and their certificates from kmsd or Fortanix DSM to another slot.",
            discussion: """
                The global options select the source. Each key is exported into memory, sent to the destination, \
                and verified there. A repeated command adds new key versions and newer certificates, revokes the copies \
                of compromised private keys, and deletes nothing. For a key without EXPORT, first run `kmsd allow-export` on kmsd's machine. If a key needs approval, the \
                command requests it; run the command again after the vote.
                """)
    }

    @OptionGroup var options: ConnectionOptions
    @Argument(help: ArgumentHelp("Names or key IDs (kid) of the objects.", valueName: "name"))
    var names: [String] = []
    @Option(help: "Copy all active objects of this group instead.")
    var group: String?
    @Option(
        help: ArgumentHelp(
            "Token label of the destination slot, or openbao for the cluster of BAO_ADDR or VAULT_ADDR.",
            valueName: "label"))
    var to: String
    @Option(
        help: ArgumentHelp(
            "Destination group or Transit mount. Default: that of the slot or its app; with BAO_ADDR, the name of --group.",
            valueName: "group"))
    var toGroup: String?
    @Option(help: ArgumentHelp("Destination name of a single key.", valueName: "name"), transform: ObjectName.parse)
    var toName: String?
    @OptionGroup var padding: PaddingOption

    @Flag(help: "Keep the copies exportable.")
    var exportable: Bool = false
    @Flag(help: "Report what would be copied, without exporting or creating anything.")
    var dryRun: Bool = false
    @Flag(help: "Submit a new approval request for each key whose request was denied.")
    var requestAgain: Bool = false

    func validate() throws {
        guard names.isEmpty != (group == nil) else { throw ValidationError("Specify either key names or --group.") }
        guard toName == nil || names.count == 1 else { throw ValidationError("--to-name requires exactly one key.") }
    }

    func run() throws {
        var other = options
        (other.slot, other.endpoint, other.caFile, other.apiKeyFile) = (to, nil, nil, nil)
        let target = try other.target(for: .keys(.change))
        let source = try AdminClient.connect(sourceOptions(besides: target))
        defer { source.close() }
        guard !target.slot.endpoints.contains(source.node) || target.slot.label != source.target.slot.label else {
            throw CommandFailure(.input, "\"\(to)\" is also the source", remedy: "Select the source with --slot.")
        }
        let selection = try CopySelection(names: names, group: group, newName: toName, from: source)
        let toGroup = try toGroup ?? (target.isAdministrator ? group.map { try source.group(named: $0).name } : nil)
        let destination: any CopyDestination =
            target.slot.hasFortanixAPI
            ? try FortanixDestination(AdminClient.connect(to: target, other), group: toGroup)
            : try BackendDestination(target, other, group: toGroup, isDryRun: dryRun)
        defer { destination.kms.close() }
        if padding.padding != nil, !target.slot.hasFortanixAPI, !destination.kms.hasFixedAlgorithms {
            throw CommandFailure(.input, "the destination cannot limit a key to one padding", remedy: "Omit --padding.")
        }
        let place = target.endpoint.text + target.slot.inKeyLocation + (toGroup.map { ", group \"\($0)\"" } ?? "")
        var settings = KeyTransfer.Settings(place: "slot \"\(target.slot.label)\" at \(place)")
        (settings.padding, settings.keepsExport, settings.isDryRun) = (padding.binding, exportable, dryRun)
        (settings.requestsAgain, settings.shouldRetry) = (requestAgain, asksToRetry)
        var report = CopyReport(total: selection.items.count, asJSON: options.json, isDryRun: dryRun)
        try KeyTransfer(selection, from: source, to: destination, settings).run { try report.add($0, $1) }
        try report.finish()
    }

    /// If the destination is the first slot, the source is the KMS of the login.
    private func sourceOptions(besides destination: Target) throws -> ConnectionOptions {
        guard options.slot == nil, options.endpoint ?? options.endpointVariable == nil, options.apiKeyFile == nil,
            (try? options.target(for: .keys(.read)))?.slot.endpoints == destination.slot.endpoints
        else { return options }
        guard let login = try UserSession.load(), !destination.slot.endpoints.contains(login.endpoint) else {
            throw CommandFailure(
                .input, "\"\(to)\" is also the source",
                remedy: "Select the source with --slot, or log in to it with `kmsctl login --endpoint URL`.")
        }
        var source = options
        source.endpoint = login.endpoint
        return source
    }

    private func asksToRetry(after failure: CommandFailure) -> Bool {
        guard isatty(STDIN_FILENO) == 1 else { return false }
        Output.report(failure, asJSON: false)
        let question = "The key is still in memory, and a later run needs a new approval. Retry the import?"
        return (try? Confirmation(verb: "store").ask(question)) != nil
    }
}
