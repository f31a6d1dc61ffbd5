import ArgumentParser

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
        // All of them first: a mistyped name deletes nothing.
        try options.withKeyManager { kms in try deletion.delete(try names.map(kms.deletion), kms, options) }
    }
}
