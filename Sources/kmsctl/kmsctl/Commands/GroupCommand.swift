import ArgumentParser
import CommandSupport
import FortanixAPI
import KMSAdmin
import KMSModel
import KMSTransport

struct GroupCommand: ParsableCommand {
    static var configuration: CommandConfiguration {
        CommandConfiguration(
            commandName: "group", abstract: "Manage groups, which control access to keys.",
            subcommands: [Create.self, List.self, Update.self, DeleteCommand<Self>.self])
    }

    struct Create: ParsableCommand {
        static var configuration: CommandConfiguration { CommandConfiguration(abstract: "Create a group.") }

        @OptionGroup var options: ConnectionOptions
        @Argument(help: "Name of the new group.", transform: ObjectName.parse)
        var name: String
        @Option(help: "Description of the group.")
        var description: String?
        @OptionGroup var existing: ExistingOption

        func run() throws {
            let client = try AdminClient.connect(options)
            defer { client.close() }
            var request = GroupRequest()
            request.name = name
            request.description = description
            let old: GroupResponse? = try existing.object("group", name, find: { try client.group(named: name) }) {
                ["description": description == nil || description == $0.description]
            }
            let group =
                try old
                ?? client.send(
                    .post, "/sys/v1/groups", body: request,
                    doing: "creating group \"\(name)\"", as: GroupResponse.self)
            try Output.show(GroupView(group), changed: old == nil, asJSON: options.json) {
                "Group \(group.name) \(old == nil ? "" : "exists, and ")has id \(group.groupID)."
            }
        }
    }

    struct List: ParsableCommand {
        static var configuration: CommandConfiguration { CommandConfiguration(abstract: "List the groups.") }

        @OptionGroup var options: ConnectionOptions

        func run() throws {
            let client = try AdminClient.connect(options)
            defer { client.close() }
            let groups = try client.allByName(GroupResponse.self)
            try Output.show(groups.map(GroupView.init), asJSON: options.json) {
                var table = Table("NAME", "ID", "APPROVAL", "CREATED")
                for group in groups {
                    let needs = group.needsApproval ? "needed" : "-"
                    table.add(group.name, group.groupID, needs, group.createdAt?.rfc3339)
                }
                return table.text(empty: client.lackOfGroups.sentence)
            }
            for group in groups { client.warnOfAssignedPasswords(group, options) }
        }
    }
}

struct GroupView: Encodable {
    var group_id: String
    var name: String
    var description: String?
    /// As the API has it.
    var approval_policy: JSONValue?
    var approvers_with_assigned_password: [String]?
    var created_at: String?

    init(_ group: GroupResponse) {
        group_id = group.groupID
        name = group.name
        description = group.description
        approval_policy = group.approvalPolicy
        approvers_with_assigned_password = group.approversWithAssignedPassword
        created_at = group.createdAt?.rfc3339
    }
}

extension GroupCommand: DeletesByName {
    static let noun = "group"
    static let deleteAbstract = "Delete an empty group."

    static func deletion(of name: String, _ client: AdminClient) throws -> Deletion {
        let group = try client.group(named: name)
        return Deletion(kind: noun, id: group.groupID, name: group.name, path: "/sys/v1/groups", idKey: "group_id")
    }
}
