import ArgumentParser
import CommandSupport
import FortanixAPI
import KMSAdmin
import KMSModel
import KMSSites

struct AuditCommand: ParsableCommand {
    static var configuration: CommandConfiguration {
        CommandConfiguration(
            commandName: "audit", abstract: "Show audit log entries, newest last.",
            discussion: """
                By default, shows the 50 newest matching entries and the number of older ones. With --json, prints all \
                matching entries, one JSON object per line, unless --limit is set.

                --summary counts all matching entries by user or app and client address. It fails if a part of the \
                period is archived. For example, to see who used a key in the last week:

                  kmsctl audit --object www-example-com --since 7d --summary

                --follow prints new entries until interrupted, and retries while the KMS is unreachable. An app logs \
                in again automatically. If a user's session expires, run `kmsctl login` in another terminal.
                """)
    }

    @Option(help: "Maximum number of entries, counted from the newest. Default: 50, or all with --json.")
    var limit: Int?
    @Option(help: "Show only entries for this object (name, kid or a site's domain), even if it was deleted.")
    var object: String?
    @Option(help: "Show only actions by this app (name or ID), even if it was deleted.")
    var app: String?
    @Option(help: "Show only entries with this severity.")
    var severity: AuditSeverity?
    @Option(help: "Show only actions of this type.")
    var action: AuditAction?
    @Option(
        help: ArgumentHelp(
            "Show only entries at or after this time: a UTC date or time (2026-01-31, 2026-01-31T10:00:00Z) or an"
                + " age (90s, 15m, 2h, 7d).",
            valueName: "time"))
    var since: TimeOption?
    @Option(help: ArgumentHelp("Show only entries at or before this time.", valueName: "time"))
    var until: TimeOption?
    @Flag(help: "Omit routine entries: uses of keys, their refusals, apps' logins and failed logins. Needs kmsd.")
    var noRoutine: Bool = false
    @Flag(help: "Print new entries until interrupted.")
    var follow = false
    @Flag(help: "Count entries by user or app and client address, with first and last timestamps.")
    var summary = false
    @OptionGroup var options: ConnectionOptions

    func validate() throws {
        guard limit ?? 1 > 0 else { throw ValidationError("--limit must be 1 or more.") }
        if let since, let until, since.seconds > until.seconds {
            throw ValidationError(
                "--since is later than --until. Durations count back from now, so 2h is earlier than 1h.")
        }
        guard !follow || until == nil else { throw ValidationError("--follow and --until are mutually exclusive.") }
        guard !summary || !follow && limit == nil else {
            throw ValidationError("--summary counts all entries. Omit --limit and --follow.")
        }
    }

    func run() throws {
        if follow { AuditFollower.endQuietlyWhenInterrupted() }
        let client = try AdminClient.connect(options)
        defer { client.close() }
        let filters: [AuditFilter]
        do {
            filters = try self.filters(client)
        } catch {
            if (error as? CommandFailure)?.code == .notFound { try? noteOmissions(coverage(client)) }
            throw error
        }
        let filter = filters.first ?? AuditFilter()
        let names = AuditNames()
        if follow {
            try coverage(client).permissionNote.map(Output.note)
            return try AuditFollower(options: options, filter: filter, limit: count).run(client, names)
        }
        let pages = AuditPages(client: client, filter: filter)
        func named(_ hit: AuditHit) -> AuditView {
            names.complete(for: hit, client)
            return AuditView(hit, names: names)
        }
        if summary {
            try coverage(client).requireComplete(isOfOneObject: object != nil)
            var summary = AuditSummary()
            for filter in filters {
                try AuditPages(client: client, filter: filter).forEachNewestFirst { summary.add(named($0)) }
            }
            // kmsd may have archived entries meanwhile.
            let coverage = try coverage(client)
            try coverage.requireComplete(isOfOneObject: object != nil)
            noteOmissions(coverage)
            guard !options.json else { return try summary.all.forEach { try Output.line($0) } }
            return Output.print(summary.text(empty: noEntry(coverage)))
        }
        if options.json {
            try pages.forEach(newest: count) { try Output.line(named($0)) }
            return noteOmissions(try coverage(client))
        }
        var ids: [String] = []
        var table = Table("TIME", "OUTCOME", "ACTOR", "MESSAGE", "OBJECT", "CLIENT", "MS")
        try pages.forEach(newest: count) { hit in
            let view = named(hit)
            ids.append(hit.id)
            table.add(
                view.time, view.outcome, view.actor ?? view.actor_type, view.message, view.object, view.client_ip,
                view.milliseconds)
        }
        let coverage = try coverage(client)
        Output.print(table.text(empty: noEntry(coverage)))
        if ids.count == count, let oldest = ids.first, let left = try pages.countOlder(than: oldest) {
            Output.note("\(left) older entries are not shown; --limit shows more of them, --summary counts all")
        }
        noteOmissions(coverage)
    }

    private func coverage(_ client: AdminClient) throws -> AuditCoverage {
        try AuditCoverage(since: since?.seconds, client)
    }

    private func noteOmissions(_ coverage: AuditCoverage) {
        coverage.archivesNote(omitsRoutine: noRoutine).map(Output.note)
        coverage.permissionNote.map(Output.note)
    }

    private func noEntry(_ coverage: AuditCoverage) -> String {
        let hasArchives: Bool = !noRoutine && coverage.archivesNote(omitsRoutine: false) != nil
        return "The audit log has no such entry\(hasArchives ? " outside its archives" : "")."
    }

    /// nil: all.
    private var count: Int? { limit ?? (options.json ? nil : 50) }

    /// The API filters by one ID, so a summary has one filter for each version of a key.
    private func filters(_ client: AdminClient) throws -> [AuditFilter] {
        var filter = AuditFilter()
        if noRoutine {
            try client.requireKmsd(for: "--no-routine", remedy: "Omit it, and select entries with --action.")
        }
        filter.add("include_routine", noRoutine ? "false" : nil)
        let ids = try object.map { try objectIDs($0, client) }
        filter.add("actor_id", try app.map { try appID($0, client) })
        filter.add("severity", severity?.rawValue)
        filter.add("action_type", action?.rawValue)
        filter.add("range_from", since.map { String($0.seconds) })
        filter.add("range_to", until.map { String($0.seconds) })
        guard let ids else { return [filter] }
        if !summary, ids.count > 1 {
            Output.note(
                "these entries omit the key's earlier versions. --summary counts all, and --object takes their IDs: "
                    + ids.dropFirst().joined(separator: ", "))
        }
        return ids.map { id in
            var one = filter
            one.add("object_id", id)
            return one
        }
    }

    /// The object's ID, and then those of its earlier versions if the name is that of the whole key.
    private func objectIDs(_ name: String, _ client: AdminClient) throws -> [String] {
        do {
            return try ids(name, .securityObject, client) {
                let key = try client.key(name)
                return [key.kid ?? name] + (key.originalName == name ? try client.otherVersionIDs(of: key) : [])
            }
        } catch let failure as CommandFailure where failure.code == .notFound {
            let sites = NameLookup(for: .read, options).sites(withDomain: name)
            guard let key = try NameLookup.only(sites, named: name)?.key, key != name else { throw failure }
            return try objectIDs(key, client)
        }
    }

    private func appID(_ nameOrID: String, _ client: AdminClient) throws -> String {
        try ids(nameOrID, .app, client) { [try client.app(nameOrID).appID] }.first ?? nameOrID
    }

    /// What `find` finds; else the argument itself if it is an id, or the id of what last had this name.
    private func ids(
        _ nameOrID: String, _ type: AuditObjectType, _ client: AdminClient, _ find: () throws -> [String]
    ) throws -> [String] {
        let living = Result { try find() }
        if nameOrID.utf8.count == 36, nameOrID.allSatisfy({ $0.isHexDigit || $0 == "-" }) {
            return (try? living.get()) ?? [nameOrID.lowercased()]
        }
        if case .failure(let error) = living, (error as? CommandFailure)?.code != .notFound { throw error }
        let known = try? living.get()
        // Whoever means what is there is only told of others that were deleted lately.
        let pages = known == nil ? .max : 5
        let former = try AuditNames.ids(of: type, named: nameOrID, since: since?.seconds, pages: pages, client)
        let ids = try known ?? former.first.map { [$0] } ?? living.get()
        let others = former.filter { !ids.contains($0) }
        if !others.isEmpty {
            Output.note(
                "\"\(nameOrID)\" was also the name of a deleted or renamed object. To see its entries, use the ID: "
                    + others.joined(separator: ", "))
        }
        return ids
    }
}

extension AuditSeverity: WordArgument {}
extension AuditAction: WordArgument {}
