import ArgumentParser
import KMSMaintenance
import KMSModel
import KMSStore

struct AllowExport: ParsableCommand {
    static var configuration: CommandConfiguration {
        CommandConfiguration(
            abstract: "Make keys exportable for a day, to move them to another KMS. The server can keep running.",
            discussion: """
                Adds EXPORT to private keys, secret keys and opaque objects, with an audit record for each. kmsd removes it \
                after 24 hours, unless an export is waiting for approval. A repeat starts a new day. Administrators can then export the keys, and so can \
                apps whose permissions name EXPORT. ALL is not enough.
                """)
    }

    @OptionGroup var data: DataOption

    @OptionGroup var masterKey: MasterKeyOptions

    @Option(
        help: ArgumentHelp("Select all keys of the group with this name or ID; may be repeated.", valueName: "name"))
    var group: [String] = []

    @Option(help: ArgumentHelp("Select the key with this name or ID; may be repeated.", valueName: "name"))
    var key: [String] = []

    @Flag(help: "Remove EXPORT from the selected keys that got it from this command.")
    var undo = false

    @Flag(help: "With --undo, select every key that got EXPORT from this command, in any group.")
    var all = false

    func validate() throws {
        let hasNames = !group.isEmpty || !key.isEmpty
        guard hasNames || all else { throw ValidationError("select keys with --group or --key, or use --undo --all") }
        guard !all || (undo && !hasNames) else {
            throw ValidationError("--all requires --undo, and cannot be combined with --group or --key")
        }
    }

    func run() throws {
        var change = ExportChange(in: data.directory, masterKey: masterKey.source())
        change.groups = group
        change.keys = key
        change.isUndo = undo
        change.selectsAll = all
        let result = try change.run()
        for key in result.changed { Output.line((undo ? "EXPORT removed: " : "EXPORT added:   ") + key.name.quoted) }
        for key in result.unchanged where undo && key.isExportable {
            Output.line("EXPORT kept:    \(key.name.quoted) (created exportable)")
        }
        for key in result.stillOpen { Output.line("still open:     \(key.name.quoted) (\(key.kid))") }
        if !result.stillOpen.isEmpty { Output.line("to close all:   run this command with --undo --all") }
        Output.line("keys:           \(result.changed.count) changed, \(result.unchanged.count) unchanged")
        if result.hasEnd { Output.line("expires:        \(change.end.rfc3339)") }
        for app in result.apps {
            Output.line("can export:     app \(app.name.quoted)" + (app.enabled ? "" : " (disabled)"))
        }
        if result.apps.isEmpty { Output.line("can export:     no app") }
    }
}
