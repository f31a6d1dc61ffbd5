import ArgumentParser
import CommandSupport
import FortanixAPI
import KMSAdmin
import KMSSites

struct KeyDelete: ParsableCommand {
    static var configuration: CommandConfiguration {
        CommandConfiguration(
            commandName: "delete", abstract: "Delete keys or certificates. Prompts for confirmation.",
            discussion: "The confirmation prompt shows when each key was last used.")
    }

    @OptionGroup var options: ConnectionOptions
    @Argument(help: ArgumentHelp("Names or key IDs (kid) of the objects.", valueName: "name"))
    var names: [String]
    @OptionGroup var versions: VersionsOption
    @OptionGroup var deletion: DeletionOptions
    @Option(
        help: ArgumentHelp(
            "Disable now, and delete after this time, such as 30m, 12h or 7d (kmsd only). Default: delete immediately.",
            valueName: "duration"))
    var after: DurationOption?

    @Flag(help: "Delete a key for ever although web servers use it, or might.")
    var force: Bool = false

    /// An hour may pass before anybody notices the outage, and undoes the deletion.
    private var isFinal: Bool { (after?.seconds ?? 0) < 3_600 }

    func validate() throws {
        guard let after, !ScheduledDeletion.delays.contains(after.seconds) else { return }
        throw ValidationError("--after must be between 1s and 365d.")
    }

    func run() throws { try NameLookup(for: .read, options).changing(names, delete) }

    private func delete() throws {
        guard let seconds = after?.seconds else {
            return try options.withKeyManager(.stop) { try run(.delete, in: $0, when: " for ever") }
        }
        let client = try AdminClient.connect(options)
        defer { client.close() }
        try client.requireKmsd(for: "key delete --after", remedy: "Disable the key now, and delete it later.")
        let when = " in \(Output.duration(seconds: seconds)), and disable now"
        try run(.scheduleDeletion(seconds: seconds), in: client, when: when)
    }

    private func requireUnused(_ target: KeyTarget, in kms: any KeyManager) throws {
        guard kms.storesChains, let key = try kms.existing(target.id) else { return }
        // Transit deletes a key by its name, with all versions.
        try kms.use(of: key, allVersions: key.kid != target.id).permitDeletion(of: target.name, isFinal: true)
    }

    /// The deletion's own notice names only the servers that use the key for a site.
    private func noteOtherUsers(of target: KeyTarget, in kms: any KeyManager) throws {
        guard kms.serversNotice(of: target) == nil, let key = try kms.existing(target.id),
            case .used(let servers) = try kms.use(of: key, allVersions: false)
        else { return }
        Output.note("warning: these servers still use \"\(target.name)\": \(Output.firstFew(servers))")
    }

    private func run(_ change: KeyChange, in kms: any KeyManager, when: String) throws {
        try versions.run(change, keys: names, in: kms, options) { keys in
            if isFinal, !force { try keys.forEach { try requireUnused($0, in: kms) } }
            let things = try keys.map { key in
                let notice = try kms.deletionNotice(of: key)
                if !isFinal, !options.json { try noteOtherUsers(of: key, in: kms) }
                return Deletion(kind: "key", id: key.id, name: key.name, path: "", idKey: "kid", notice: notice)
            }
            try deletion.confirm(things, when: when, options)
        }
    }
}

struct KeyRestore: ParsableCommand {
    static var configuration: CommandConfiguration {
        CommandConfiguration(commandName: "restore", abstract: "Cancel a scheduled deletion (kmsd only).")
    }

    @OptionGroup var key: KeyCommand.NamedKey
    @OptionGroup var versions: VersionsOption

    func run() throws {
        let client = try AdminClient.connect(key.options)
        defer { client.close() }
        try client.requireKmsd(for: "key restore", remedy: "To enable a key, run `kmsctl key enable`.")
        try versions.run(.restore, keys: [key.name], in: client, key.options)
    }
}
