import ArgumentParser
import KMSModel

struct KeyDelete: ParsableCommand {
    static var configuration: CommandConfiguration {
        CommandConfiguration(
            commandName: "delete", abstract: "Delete keys or certificates. Prompts for confirmation.",
            discussion: "The confirmation prompt shows when each key was last used.")
    }

    @OptionGroup var options: ConnectionOptions
    @Argument(help: ArgumentHelp("Names or key IDs (kid) of the objects.", valueName: "name"))
    var names: [String]
    @OptionGroup var deletion: DeletionOptions

    func run() throws {
        let client = try AdminClient.connect(options)
        defer { client.close() }
        // All of them first: a mistyped name deletes nothing.
        let things = try names.map { name in
            let key = try client.key(name)
            guard let kid = key.kid else { throw CommandFailure(.refused, "\"\(name)\" has no kid") }
            var thing = Deletion(kind: "key", id: kid, name: key.name ?? kid, path: "/crypto/v1/keys", idKey: "kid")
            // The audit log also has the import, which is no use. Once it is read, the KMS has counted all uses.
            let recorded = lastUse(of: kid, client)
            let counted = try client.key(kid).lastusedAt
            // The count outlives records that have left for archives.
            if counted?.seconds != 0, let use = recorded ?? counted.map(Self.ago) {
                thing.notice = "\"\(thing.name)\" was last used \(use)"
            }
            return thing
        }
        try deletion.delete(things, client, options)
    }

    /// nil: never, or the audit log is not for this user.
    private func lastUse(of kid: String, _ client: AdminClient) -> String? {
        var filter = AuditFilter()
        filter.add("object_id", kid)
        filter.add("action_type", AuditAction.cryptoOperation.rawValue)
        filter.add("severity", AuditSeverity.info.rawValue)
        guard let record = (try? AuditPages(client: client, filter: filter).page(size: 1))?.first?.source else {
            return nil
        }
        let time = Timestamp(record.time.filter { $0 != "-" && $0 != ":" }).map(Self.ago) ?? "at \(record.time)"
        return "\(time): \(record.message)"
    }

    private static func ago(_ time: Timestamp) -> String {
        DurationOption.text(seconds: max(0, Timestamp.now.seconds - time.seconds)) + " ago"
    }
}
