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

                --summary counts all matching entries by user or app and client address. For example, to see who used \
                a key in the last week:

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
            archivesNote(client).map(Output.note)
            throw error
        }
        let filter = filters.first ?? AuditFilter()
        let names = AuditNames()
        if follow {
            return try AuditFollower(options: options, filter: filter, limit: count).run(client, names)
        }
        let pages = AuditPages(client: client, filter: filter)
        func named(_ hit: AuditHit) -> AuditView {
            names.complete(for: hit, client)
            return AuditView(hit, names: names)
        }
        if summary {
            var summary = AuditSummary()
            for filter in filters {
                try AuditPages(client: client, filter: filter).forEachNewestFirst { summary.add(named($0)) }
            }
            let archives = archivesNote(client)
            archives.map(Output.note)
            guard !options.json else { return try summary.all.forEach { try Output.line($0) } }
            return Output.print(summary.text(empty: noEntry(hasArchives: archives != nil)))
        }
        if options.json {
            try pages.forEach(newest: count) { try Output.line(named($0)) }
            archivesNote(client).map(Output.note)
            return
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
        let archives = archivesNote(client)
        Output.print(table.text(empty: noEntry(hasArchives: archives != nil)))
        if ids.count == count, let oldest = ids.first, let left = try pages.countOlder(than: oldest) {
            Output.note("\(left) older entries are not shown; --limit shows more of them, --summary counts all")
        }
        archives.map(Output.note)
    }

    /// What no answer of the KMS has; nil: no entry of the time that is asked for is in an archive.
    private func archivesNote(_ client: AdminClient) -> String? {
        guard let reach = AuditPages.reach(client), let start = reach.archivedBefore else { return nil }
        let oldestShown: Timestamp = noRoutine ? reach.managementSince ?? start : start
        guard since.map({ $0.seconds < oldestShown.seconds }) ?? true else { return nil }
        let search: String = "search them on the KMS host: zgrep -h ID DIR/audit-archive/*.gz"
        guard let management = reach.managementSince else {
            return "entries before \(start.rfc3339) are in the archives of the KMS and not shown here; \(search)"
        }
        let both: String =
            "management entries reach back to \(management.rfc3339), and routine entries to \(start.rfc3339)"
        guard !noRoutine else { return both }
        return both
            + ". Older routine entries are in the archives of the KMS, unless retention has deleted them; \(search)"
    }

    private func noEntry(hasArchives: Bool) -> String {
        "The audit log has no such entry\(hasArchives && !noRoutine ? " outside its archives" : "")."
    }

    /// nil: all.
    private var count: Int? { limit ?? (options.json ? nil : 50) }

    /// The API filters by one ID, so a summary has one filter for each version of a key.
    private func filters(_ client: AdminClient) throws -> [AuditFilter] {
        var filter = AuditFilter()
        if noRoutine {
            try client.requireKmsd(for: "--no-routine", remedy: "Omit it, and select entries with --action.")
            guard try AuditPages.canOmitRoutine(client) else {
                throw CommandFailure(
                    .refused, "\(client.node) cannot omit routine entries",
                    remedy: "Omit --no-routine. It needs kmsd 0.2.0 or newer.")
            }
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
        var earlier: [String] = []
        do {
            let id = try id(name, .key, client) {
                let key = try client.key(name)
                if key.originalName == name { earlier = try client.otherVersionIDs(of: key) }
                return key.kid ?? name
            }
            return [id] + earlier
        } catch let failure as CommandFailure where failure.code == .notFound {
            let sites = NameLookup(for: .read, options).sites(withDomain: name)
            guard let key = try NameLookup.only(sites, named: name)?.key, key != name else { throw failure }
            return try objectIDs(key, client)
        }
    }

    private func appID(_ nameOrID: String, _ client: AdminClient) throws -> String {
        try id(nameOrID, .app, client) { try client.app(nameOrID).appID }
    }

    /// What `find` finds; else the argument itself if it is an id, or the id of what had this name and is deleted.
    private func id(
        _ nameOrID: String, _ kind: DeletedObject.Kind, _ client: AdminClient, _ find: () throws -> String
    ) throws -> String {
        let living = Result { try find() }
        if nameOrID.utf8.count == 36, nameOrID.allSatisfy({ $0.isHexDigit || $0 == "-" }) {
            return (try? living.get()) ?? nameOrID.lowercased()
        }
        if case .failure(let error) = living, (error as? CommandFailure)?.code != .notFound { throw error }
        let known = try? living.get()
        // Whoever means what is there is only told of others that were deleted lately.
        let pages = known == nil ? .max : 5
        let deleted = try DeletedObject.all(kind, named: nameOrID, since: since?.seconds, pages: pages, client).map(
            \.id)
        let id = try known ?? deleted.first ?? living.get()
        let others = deleted.filter { $0 != id }
        if !others.isEmpty {
            Output.note(
                "\"\(nameOrID)\" was also the name of a deleted object. To see its entries, use the ID: "
                    + others.joined(separator: ", "))
        }
        return id
    }
}

extension AuditSeverity: WordArgument {}
extension AuditAction: WordArgument {}
