import ArgumentParser
import CommandSupport
import FortanixAPI
import KMSAdmin
import KMSTransport

/// What a group is for, and whose approval it asks for.
extension GroupCommand {
    struct Update: ParsableCommand {
        static var configuration: CommandConfiguration {
            CommandConfiguration(
                abstract: "Change a group's description or approval policy.",
                discussion: """
                    If a group has approvers, their approval is required to use or change its objects, and to change \
                    the group itself. See `kmsctl approval --help`.
                    """)
        }

        @OptionGroup var options: ConnectionOptions
        @Argument(help: "Name or ID of the group.")
        var name: String
        @Option(help: "Description of the group.")
        var description: String?
        @Option(
            name: .customLong("approver"),
            help: ArgumentHelp(
                "User (email or ID) or app (name or ID) that can approve requests. Can be repeated.",
                valueName: "approver"))
        var approvers: [String] = []
        @Option(help: "Number of approvals required. Default: all approvers.")
        var required: Int?
        @Flag(help: "Remove the group's approval policy.")
        var noApproval = false

        func validate() throws {
            guard description != nil || !approvers.isEmpty || noApproval else {
                throw ValidationError("Nothing to change: specify --description, --approver or --no-approval.")
            }
            guard !noApproval || approvers.isEmpty else {
                throw ValidationError("--no-approval and --approver are mutually exclusive.")
            }
            guard required == nil || (1...max(approvers.count, 1)).contains(required ?? 1) && !approvers.isEmpty else {
                throw ValidationError("--required must be from 1 to the number of --approver options.")
            }
        }

        func run() throws {
            let client = try AdminClient.connect(options)
            defer { client.close() }
            let before: GroupResponse = try client.group(named: name)
            let id: String = before.groupID
            var request = GroupRequest()
            request.description = description
            if !approvers.isEmpty {
                let members = try approvers.map { try client.approver($0) }
                request.approvalPolicy = .set(.quorum(required: required ?? members.count, members: members))
            } else if noApproval {
                request.approvalPolicy = .remove
            }
            let group = try client.send(
                .patch, "/sys/v1/groups/\(AdminClient.escaped(id))", body: request, doing: "changing group \"\(name)\"",
                as: GroupResponse.self)
            let isChanged: Bool = try Output.compact(GroupView(before)) != Output.compact(GroupView(group))
            try Output.show(GroupView(group), changed: isChanged, asJSON: options.json) {
                isChanged ? "Changed \(group.name)." : "\(group.name) is unchanged."
            }
            client.warnOfAssignedPasswords(group, options)
        }
    }
}

extension AdminClient {
    /// A member of an approval policy: a user, or else an app.
    fileprivate func approver(_ name: String) throws -> ApprovalPolicy {
        do {
            return .user(try user(name).userID)
        } catch let failure as CommandFailure where failure.code == .notFound {}
        do {
            return .app(try app(name).appID)
        } catch let failure as CommandFailure where failure.code == .notFound {
            throw CommandFailure(
                .notFound, "there is no user or app \"\(name)\"",
                remedy: "See `kmsctl user list` and `kmsctl app list`.")
        }
    }
}
