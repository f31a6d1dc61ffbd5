// SPDX-License-Identifier: Apache-2.0
import ArgumentParser
import CommandSupport
import Glibc
import KMSAdmin
import KMSClient
import KMSNginx
import KMSServing
import KMSSites
import KMSSupport

struct NginxOption: ParsableArguments {
    @Option(help: ArgumentHelp("NGINX's main configuration file. Default: NGINX's own.", valueName: "file"))
    var nginxConf: String?

    /// The survey of NGINX alone. It fails if NGINX is missing or cannot be read.
    func survey(
        _ connection: ConnectionOptions?, _ depth: Survey.Depth,
        of sites: @escaping ([InstalledSite]) throws -> [InstalledSite]
    ) throws -> Survey {
        let machine = try Machine(LocalNginx(path: nginxConf), MachineSettings(connection))
        _ = try machine.nginx
        return try Survey(machine, of: Survey.Scope(servers: { $0 == NginxServer.name }, sites: sites), depth)
    }
}

struct SiteOption: ParsableArguments {
    @Option(
        name: .customLong("site"),
        help: ArgumentHelp("Only the site with this server name. Repeatable.", valueName: "name"))
    var names: [String] = []

    /// The sites of --slot. It is an error if that leaves none, or leaves out a named one.
    func inSlot(of options: ConnectionOptions, _ sites: [InstalledSite]) throws -> [InstalledSite] {
        guard let label = options.slot else { return sites }
        _ = try options.target(for: .module)
        let first = try? options.asModule(slot: nil).target(for: .module).slot.label
        let found = sites.filter { $0.usesKMS && $0.slot ?? first == label }
        guard !found.isEmpty, names.isEmpty || found.count == sites.count else {
            throw CommandFailure(
                .notFound, "slot \"\(label)\" has \(found.isEmpty ? "none" : "only some") of these sites",
                remedy: "Omit --slot.")
        }
        return found
    }
}

/// Shows a plan, asks, and applies it.
struct SiteChangeOptions: ParsableArguments {
    @OptionGroup var nginx: NginxOption
    @Flag(help: "Show the plan, and change nothing.")
    var dryRun: Bool = false
    @Flag(name: .shortAndLong, help: "Do not ask for confirmation. Required if standard input is not a terminal.")
    var yes: Bool = false
    @Flag(help: "Succeed although a site or a file is skipped.")
    var allowSkipped: Bool = false

    /// Whether the plan is applied before anybody has read it.
    var isUnattended: Bool { yes && !dryRun }

    /// - Parameter first: a repair without which the plan cannot be made.
    func run(
        asJSON: Bool, first: (LocalNginx) throws -> (any SiteChange)? = { _ in nil },
        _ plan: (LocalNginx) throws -> any SiteChange
    ) throws {
        Interruption.explain("interrupted; nothing was changed")
        try LocalNginx(path: nginx.nginxConf).whileLocked { nginx in
            guard access(Path.parent(of: nginx.path), W_OK) == 0 else {
                throw CommandFailure(
                    .input, "cannot write to \(Path.parent(of: nginx.path))", remedy: "Run this command as root.")
            }
            let repair = try first(nginx).flatMap { $0.isEmpty ? nil : $0 }
            var change = try repair ?? plan(nginx)
            let hasChanges = !change.isEmpty
            var result = change.report
            if !dryRun { result = try confirmAndApply(change, asJSON: asJSON) }
            if !dryRun, repair != nil {
                change = try plan(nginx.reread())
                result = try confirmAndApply(change, asJSON: asJSON)
            }
            var report = change.report
            report.changed = hasChanges && !dryRun
            try Output.show(report, asJSON: asJSON) {
                result.text + (dryRun ? "\nThis was a dry run, so nothing was changed." : "")
            }
            if let failure = change.failure { throw failure }
            if !allowSkipped, let omission = report.omission { throw omission }
        }
    }

    /// Returns what is left to print.
    private func confirmAndApply(_ change: any SiteChange, asJSON: Bool) throws -> SiteReport {
        func apply() throws {
            Interruption.explain(
                "interrupted; NGINX keeps its sites, but the change may be half done. Repeat the command.")
            try change.apply()
        }
        guard !change.isEmpty else {
            try apply()
            return change.report
        }
        let preview = change.report.preview(beforeQuestion: !yes)
        if !(asJSON && yes) { Output.write(preview.text + "\n\n") }
        if !yes {
            let confirmation = Confirmation(verb: "change")
            try confirmation.requireTerminal()
            try confirmation.ask(change.question)
        }
        try apply()
        return change.report.omitting(preview)
    }
}
