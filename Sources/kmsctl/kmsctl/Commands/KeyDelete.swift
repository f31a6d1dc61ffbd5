import ArgumentParser
import CommandSupport
import FortanixAPI
import KMSAdmin
import KMSBackend
import KMSSites

struct KeyDelete: ParsableCommand {
    static var configuration: CommandConfiguration {
        CommandConfiguration(
            commandName: "delete", abstract: "Delete keys or certificates. Prompts for confirmation.",
            discussion: """
                With kmsd, `kmsctl key restore` brings a key back for seven days. OpenBao keeps it until you add --now. \
                With Vault and Fortanix DSM, a deletion is final. The confirmation prompt shows when each key was last used.
                """)
    }

    @OptionGroup var options: ConnectionOptions
    @Argument(help: ArgumentHelp("Names or key IDs (kid) of the objects.", valueName: "name"))
    var names: [String]
    @OptionGroup var versions: VersionsOption
    @OptionGroup var deletion: DeletionOptions
    @Option(
        help: ArgumentHelp(
            "Keep the deleted key for this long, such as 12h or 30d (kmsd only). Default: 7d.",
            valueName: "duration"))
    var after: DurationOption?
    @Flag(help: "Erase the key immediately and for ever, also if it is already deleted.")
    var now: Bool = false

    @Flag(help: "Delete a key although web servers use it, or might.")
    var force: Bool = false

    /// A waiting period that the operator has chosen is a trial. It takes up to an hour to notice an outage.
    private var isTrial: Bool { (after?.seconds ?? 0) >= 3_600 }

    func validate() throws {
        guard let after else { return }
        guard !now else { throw ValidationError("Specify either --now or --after.") }
        guard ScheduledDeletion.delays.contains(after.seconds) else {
            throw ValidationError("--after must be between 1s and 365d.")
        }
    }

    func run() throws { try NameLookup(for: .read, options).changing(names, delete) }

    private func delete() throws {
        guard after != nil else { return try options.withKeyManager(.stop, delete(in:)) }
        let client = try AdminClient.connect(options)
        defer { client.close() }
        try client.requireKmsd(for: "key delete --after", remedy: "Disable the key now, and delete it later.")
        try delete(in: client)
    }

    private func delete(in kms: any KeyManager) throws {
        switch (try kms.recovery(ofKey: names.first ?? ""), now) {
        case (.scheduledDeletion, false):
            let seconds: Int64 = after?.seconds ?? ScheduledDeletion.defaultDelay
            try run(
                .scheduleDeletion(seconds: seconds), in: kms,
                when: ", and erase it in \(Output.duration(seconds: seconds))")
        case (.softDeletion, false): try run(.softDelete, in: kms, when: "")
        case (.byProvider, false): try run(.delete, in: kms, when: "")
        case (.byProvider, true):
            throw CommandFailure(
                .refused, "kmsctl cannot erase a key immediately in this KMS, which has its own waiting period",
                remedy: "Omit --now.")
        case (.impossible, false):
            try run(.delete, in: kms, when: " for ever")
            if !options.json { Output.note("the deletion is final, because this KMS keeps no deleted keys") }
        case (_, true): try run(.delete, in: kms, when: " for ever")
        }
    }

    private func run(_ change: KeyChange, in kms: any KeyManager, when: String) throws {
        try versions.run(change, keys: names, in: kms, options) { keys in
            try kms.permit(.deletion, of: keys, isForced: isTrial || force)
            let things: [Deletion] = try keys.map { key in
                let notice: String? = key.isDeleted ? nil : try kms.deletionNotice(of: key)
                return Deletion(kind: "key", id: key.id, name: key.name, path: "", idKey: "kid", notice: notice)
            }
            try deletion.confirm(things, when: when, options)
        }
    }
}

struct KeyRestore: ParsableCommand {
    static var configuration: CommandConfiguration {
        CommandConfiguration(
            commandName: "restore", abstract: "Restore a deleted key (kmsd and OpenBao).",
            discussion: "With kmsd, `kmsctl key list --deleted` shows what you can restore.")
    }

    @OptionGroup var key: KeyCommand.NamedKey
    @OptionGroup var versions: VersionsOption
    @Option(
        name: .customLong("as"),
        help: ArgumentHelp("Restore the key under another name (kmsd only).", valueName: "name"))
    var newName: String?

    func validate() throws {
        guard newName != nil, versions.allVersions else { return }
        throw ValidationError("--as names one version, so omit --all-versions.")
    }

    func run() throws {
        guard try key.options.target(for: .keys(.read)).slot.hasFortanixAPI else {
            return try key.options.withKeyManager(.change, restore)
        }
        let client = try AdminClient.connect(key.options)
        defer { client.close() }
        try client.requireKmsd(for: "key restore", remedy: "To enable a key, run `kmsctl key enable`.")
        try restore(in: client)
    }

    private func restore(in kms: any KeyManager) throws {
        switch try kms.recovery(ofKey: key.name) {
        case .scheduledDeletion: break
        case .softDeletion:
            guard newName == nil else {
                throw CommandFailure(.input, "OpenBao cannot rename a key", remedy: "Omit --as.")
            }
        case .byProvider:
            throw CommandFailure(
                .refused, "kmsctl cannot restore a key in this KMS", remedy: "Use the KMS's own tool.")
        case .impossible:
            throw CommandFailure(
                .refused, "Vault keeps no deleted keys", remedy: "Restore a snapshot that has the key.")
        }
        try versions.run(.restore(newName: newName), keys: [key.name], in: kms, key.options)
    }
}
