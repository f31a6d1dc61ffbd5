// SPDX-License-Identifier: Apache-2.0
import ArgumentParser
import CommandSupport
import KMSAdmin
import KMSChains
import KMSFleet
import KMSModel
import KMSRenewal
import KMSServing
import OpenSSLCrypto

struct RenewerRunCommand: ParsableCommand {
    static var configuration: CommandConfiguration {
        CommandConfiguration(
            commandName: "run",
            abstract: "Renew the sites that are due, and test new ones. kms-renewer.timer runs this command.",
            discussion:
                "It uses the endpoint and credential that `renewer setup` has saved, and prints nothing if nothing changed."
        )
    }

    @OptionGroup var options: ConnectionOptions
    @Option(help: ArgumentHelp("Only this group. Default: all groups of this machine.", valueName: "name"))
    var group: String?
    @OptionGroup var sites: SiteOption
    @Flag(help: "Renew the sites of --site now, without any wait.")
    var force: Bool = false
    @OptionGroup var directory: RenewerStateOption
    @OptionGroup var report: RunReport

    private struct Row: Encodable {
        let group: String
        let key: String
        let name: String
        let event: String
        let proven: Bool
        let serial: String?
        let not_after: String?
        var waiting_for: [String]?
        let error: String?
        let remedy: String?
    }

    func validate() throws {
        guard !force || !sites.names.isEmpty else { throw ValidationError("--force needs --site.") }
        guard [options.endpoint, options.caFile, options.apiKeyFile, options.slot].allSatisfy({ $0 == nil }) else {
            throw ValidationError(
                "`renewer setup` selects the KMS, so omit --endpoint, --ca-file, --api-key-file and --slot.")
        }
    }

    func run() throws {
        var outcomes: [(group: String, outcome: RenewerRun.Outcome)] = []
        var fleets: [FleetTable] = []
        var results: [(folder: RenewerFolder, failure: CommandFailure?)] = []
        for folder in try folders() {
            do {
                try CAUpdate.update(folder)
                let renewer: Renewer = try Renewer(folder, options)
                let run = RenewerRun(renewer, sites: sites.names, isForced: force) { if !options.json { show($0) } }
                defer { outcomes += run.outcomes.map { (renewer.settings.group, $0) } }
                try run.run()
                // kmsd serves these metrics itself.
                if report.metricsFile != nil, let table = try (renewer.session.get() as? OtherKMS)?.fleet(ofGroup: nil)
                {
                    fleets.append(table)
                }
                results.append((folder, nil))
            } catch {
                results.append((folder, CommandFailure(error)))
            }
        }
        let failures = results.compactMap(\.failure)
        let all: [RenewerRun.Outcome] = outcomes.map(\.outcome)
        // Without all sites, the file's time shows that the run is overdue.
        if let file = report.metricsFile, failures.isEmpty {
            try RunMetrics.write(
                all.map {
                    RunMetrics("kms_renewal", key: $0.key, isSuccess: $0.failure == nil, validity: $0.chain?.validity)
                },
                fleets: fleets, to: file)
        }
        for (folder, failure) in results where sites.names.isEmpty {
            folder.recordRun(failure: failure, state: directory.state)
        }
        if options.json {
            let rows: [Row] = outcomes.map { row(for: $0.outcome, group: $0.group) }
            let isChanged: Bool = all.contains { if case .renewed = $0.event { true } else { false } }
            try Output.json(Changed(result: ["sites": rows], changed: isChanged))
        }
        for failure in failures.dropFirst() where !options.json { Output.note(failure.sentence) }
        if let failure = failures.first { throw failure }
        try conclude(all)
    }

    private func folders() throws -> [RenewerFolder] {
        let found: [RenewerFolder] = try RenewerFolder.all(in: directory.state).filter {
            group == nil || (try? $0.settings())?.group == group
        }
        guard found.isEmpty else { return found }
        throw CommandFailure(
            .input,
            "\(directory.state ?? RenewerFolder.defaultDirectory) has no renewer"
                + (group.map { " of \"\($0)\"" } ?? ""),
            remedy: "Run this command as root, after `kmsctl renewer setup`.")
    }

    private func show(_ outcome: RenewerRun.Outcome) {
        switch outcome.event {
        case .unchanged: break
        case .tested:
            if !sites.names.isEmpty { Output.print(Output.printable("\(outcome.title): a test order has succeeded")) }
        case .renewed: Output.print(Output.printable("\(outcome.title): renewed, \(outcome.chain?.summary ?? "")"))
        case .waiting(let servers):
            if !sites.names.isEmpty { Output.note("\(outcome.title): the order waits for \(Output.firstFew(servers))") }
        case .failed(let failure): Output.note("\(outcome.title): \(failure.message). \(failure.remedy ?? "")")
        }
    }

    private func row(for outcome: RenewerRun.Outcome, group: String) -> Row {
        let event: String =
            switch outcome.event {
            case .unchanged, .tested: "unchanged"
            case .renewed: "renewed"
            case .waiting: "waiting"
            case .failed: "failed"
            }
        let chain: CertificateChain? = outcome.chain?.isPlaceholder == true ? nil : outcome.chain
        var row: Row = Row(
            group: group, key: outcome.key, name: outcome.title, event: event, proven: outcome.isProven,
            serial: chain?.serial,
            not_after: chain.map { Timestamp(seconds: $0.expiry).rfc3339 }, error: outcome.failure?.message,
            remedy: outcome.failure?.remedy)
        if case .waiting(let servers) = outcome.event { row.waiting_for = servers }
        return row
    }

    private func conclude(_ all: [RenewerRun.Outcome]) throws {
        let failed: [RenewerRun.Outcome] = all.filter { $0.failure != nil }
        if let code = failed.first?.failure?.code {
            throw CommandFailure(
                code, "\(failed.count) of \(all.count) sites failed: \(Output.firstFew(failed.map(\.title)))",
                remedy: "Fix the cause. To order immediately, add --site NAME --force.")
        }
        guard !sites.names.isEmpty else { return }
        let known: Set<String> = Set(all.flatMap { [$0.key] + ($0.chain?.siteNames ?? []) })
        guard let name = sites.names.first(where: { !known.contains($0) && !known.contains($0.lowercased()) }) else {
            return
        }
        throw CommandFailure(.notFound, "this machine renews no site \"\(name)\"", remedy: "See `kmsctl site list`.")
    }
}
