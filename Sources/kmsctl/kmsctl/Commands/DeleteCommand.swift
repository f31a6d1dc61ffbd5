import ArgumentParser
import KMSAdmin

/// A group of commands whose objects are deleted by name or id.
protocol DeletesByName {
    static var noun: String { get }
    static var deleteAbstract: String { get }
    static func deletion(of name: String, _ client: AdminClient) throws -> Deletion
}

/// The subcommand `delete` of such a group.
struct DeleteCommand<Group: DeletesByName>: ParsableCommand {
    static var configuration: CommandConfiguration {
        CommandConfiguration(commandName: "delete", abstract: "\(Group.deleteAbstract) Prompts for confirmation.")
    }

    @OptionGroup var options: ConnectionOptions
    @Argument(help: "Name or ID of the \(Group.noun).")
    var name: String
    @OptionGroup var deletion: DeletionOptions

    func run() throws {
        let client = try AdminClient.connect(options)
        defer { client.close() }
        try deletion.delete([try Group.deletion(of: name, client)], client, options)
    }
}
