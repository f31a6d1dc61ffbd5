import ArgumentParser
import CommandSupport
import FortanixAPI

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
    @Option(
        help: ArgumentHelp(
            "Disable now, and delete after this time, such as 30m, 12h or 7d (kmsd only). Default: delete immediately.",
            valueName: "duration"))
    var after: DurationOption?

    func validate() throws {
        guard let after, !ScheduledDeletion.delays.contains(after.seconds) else { return }
        throw ValidationError("--after must be between 1s and 365d.")
    }

    func run() throws {
        if let after { return try schedule(after: after.seconds) }
        // All of them first: a mistyped name deletes nothing.
        try options.withKeyManager { kms in try deletion.delete(try names.map(kms.deletion), kms, options) }
    }

    private func schedule(after seconds: Int64) throws {
        let client = try AdminClient.connect(options)
        defer { client.close() }
        try client.requireKmsd(for: "key delete --after", remedy: "Disable the key now, and delete it later.")
        var seen: Set<String> = []
        let keys = try names.map(client.deletion).filter { seen.insert($0.id).inserted }
        for key in keys where try client.key(key.id).scheduledDeletion != nil {
            throw CommandFailure(
                .refused, "\"\(key.name)\" is already scheduled for deletion, so nothing was changed",
                remedy: "To change its date, run `kmsctl key restore` first.")
        }
        try deletion.confirm(keys, when: " in \(DurationOption.text(seconds: seconds)), and disable now", options)
        for key in keys {
            let view = client.view(
                try client.send(
                    .post, "\(key.path)/\(AdminClient.escaped(key.id))/scheduled_deletion",
                    body: ["delay_seconds": seconds], doing: "scheduling the deletion of \"\(key.name)\"",
                    as: Sobject.self))
            if options.json, keys.count > 1 {
                try Output.line(view)
                continue
            }
            try Output.show(view, asJSON: options.json) {
                Output.printable("Key \(key.name) is disabled, and will be deleted at \(view.deletion_date ?? "-").")
                    + " To undo this, run `kmsctl key restore \(Output.printable(key.id))`."
            }
        }
    }
}

struct KeyRestore: ParsableCommand {
    static var configuration: CommandConfiguration {
        CommandConfiguration(commandName: "restore", abstract: "Cancel a scheduled deletion (kmsd only).")
    }

    @OptionGroup var key: KeyCommand.NamedKey

    func run() throws {
        let client = try AdminClient.connect(key.options)
        defer { client.close() }
        try client.requireKmsd(for: "key restore", remedy: "To enable a key, run `kmsctl key enable`.")
        let restored = try client.send(
            .delete, client.path(of: try client.key(key.name)) + "/scheduled_deletion",
            doing: "restoring \"\(key.name)\"",
            as: Sobject.self)
        try Output.show(client.view(restored), asJSON: key.options.json) {
            Output.printable("Restored key \(key.name). It is \(restored.enabled ? "enabled" : "still disabled").")
        }
    }
}
