import ArgumentParser
import CommandSupport
import FortanixAPI
import FoundationEssentials
import KMSAdmin
import KMSTransport

struct ApprovalCommand: ParsableCommand {
    static var configuration: CommandConfiguration {
        CommandConfiguration(
            commandName: "approval", abstract: "Manage quorum approval requests.",
            discussion: """
                In a group with an approval policy (see `kmsctl group update`), using or changing an object fails with \
                "This operation requires approval". Submit the operation with `kmsctl approval request`. Once it is \
                approved, run it with `kmsctl approval result`.
                """,
            subcommands: [Request.self, List.self, Show.self, Approve.self, Deny.self, Result.self])
    }

    static var path: String { ObjectList.approvals.path }

    struct Request: ParsableCommand {
        static var configuration: CommandConfiguration {
            CommandConfiguration(abstract: "Request approval for a REST API call.")
        }

        enum Method: String, WordArgument {
            case get = "GET"
            case post = "POST"
            case put = "PUT"
            case patch = "PATCH"
            case delete = "DELETE"
        }

        private struct Draft: Encodable {
            var method: String
            var operation: String
            var body: JSONValue?
            var description: String?
        }

        @OptionGroup var options: ConnectionOptions
        @Argument(help: "HTTP method.")
        var method: Method
        @Argument(help: "API path, such as /crypto/v1/sign.")
        var operation: String
        @Option(help: ArgumentHelp("JSON file with the request body (- for standard input).", valueName: "file"))
        var body: String?
        @Option(help: ArgumentHelp("The request body itself, if it holds no secret.", valueName: "json"))
        var bodyJson: String?
        @Option(help: "Note for the approvers.")
        var description: String?

        func validate() throws {
            guard body == nil || bodyJson == nil else {
                throw ValidationError("--body and --body-json are mutually exclusive.")
            }
        }

        func run() throws {
            var draft = Draft(method: method.rawValue, operation: operation, description: description)
            let file = try body.map { Data(try InputFile.text($0, what: "the body")) }
            if let json = file ?? bodyJson.map({ Data($0.utf8) }) {
                guard let value = try? JSONDecoder().decode(JSONValue.self, from: json) else {
                    throw CommandFailure(
                        .input, "\(body ?? "--body-json") is not JSON", remedy: "Provide the JSON body of the API call."
                    )
                }
                draft.body = value
            }
            let client = try AdminClient.connect(options)
            defer { client.close() }
            let view = try client.send(
                .post, ApprovalCommand.path, body: draft, doing: "requesting approval", as: ApprovalView.self)
            try Output.show(view, asJSON: options.json) {
                "Approval request \(view.request_id) is \(view.status). When it is APPROVED: \(view.resultCommand)."
            }
            view.shareNames(with: client)
            client.warnOfAssignedPasswords(view.approvers_with_assigned_password, options)
            if !options.json, let hint = ApprovalHint.keyCopy(for: operation) { Output.note(hint) }
        }
    }

    struct List: ParsableCommand {
        static var configuration: CommandConfiguration {
            CommandConfiguration(abstract: "List the requests that you created or can review, newest first.")
        }

        enum Status: String, WordArgument { case pending, approved, denied, failed }

        @OptionGroup var options: ConnectionOptions
        @Option(help: "Show only requests with this status.")
        var status: Status?

        func run() throws {
            let client = try AdminClient.connect(options)
            defer { client.close() }
            let views = try client.all(
                ApprovalView.self, where: status.map { [("status", $0.rawValue.uppercased())] } ?? [])
            try Output.show(views, asJSON: options.json) {
                var table = Table("ID", "STATUS", "REQUEST", "ASKED BY", "APPROVED BY", "EXPIRES", "SUMMARY")
                for view in views {
                    view.shareNames(with: client)
                    table.add(
                        view.request_id, view.status, view.request, client.name(of: view.requester),
                        view.approvers.isEmpty ? nil : client.names(of: view.approvers), view.expiry.text,
                        ApprovalSummary(view: view, client: client).brief)
                }
                return table.text(empty: "There is no approval request that you created or can review.")
            }
            let assigned = Set(views.flatMap { $0.approvers_with_assigned_password ?? [] })
            client.warnOfAssignedPasswords(assigned.sorted(), options)
        }
    }

    struct Show: ParsableCommand {
        static var configuration: CommandConfiguration {
            CommandConfiguration(abstract: "Show a request with its body and the decisions so far.")
        }

        @OptionGroup var options: ConnectionOptions
        @OptionGroup var request: ApprovalReference

        func run() throws {
            let client = try AdminClient.connect(options)
            defer { client.close() }
            let view = try client.get(request.path, doing: "reading the approval request", as: ApprovalView.self)
            view.shareNames(with: client)
            let text = try view.text(client)
            try Output.show(view, asJSON: options.json) { text }
            client.warnOfAssignedPasswords(view.approvers_with_assigned_password, options)
        }
    }

    struct Approve: ParsableCommand {
        static var configuration: CommandConfiguration {
            CommandConfiguration(abstract: "Approve a request. It runs when the requester fetches the result.")
        }

        @OptionGroup var options: ConnectionOptions
        @OptionGroup var request: ApprovalReference

        func run() throws {
            try request.decide("approve", doing: "approving the request", options) { view in
                view.status == "APPROVED"
                    ? "The request is APPROVED: \(view.request). Unless a program waits for it, the requester runs it: \(view.resultCommand)."
                    : "You approved \(view.request); the request is still \(view.status) and needs more approvals."
            }
        }
    }

    struct Deny: ParsableCommand {
        static var configuration: CommandConfiguration { CommandConfiguration(abstract: "Deny a request permanently.") }

        @OptionGroup var options: ConnectionOptions
        @OptionGroup var request: ApprovalReference

        func run() throws {
            try request.decide("deny", doing: "denying the request", options) { "Denied \($0.request)." }
        }
    }
}

/// The request that a command is about.
struct ApprovalReference: ParsableArguments {
    @Argument(help: "ID of the approval request, from `kmsctl approval list`.")
    var id: String

    var path: String { "\(ApprovalCommand.path)/\(AdminClient.escaped(id))" }

    /// Votes, and says what has become of the request.
    func decide(
        _ verb: String, doing: String, _ options: ConnectionOptions, _ text: (ApprovalView) -> String
    ) throws {
        let client = try AdminClient.connect(options)
        defer { client.close() }
        let view = try client.send(
            .post, "\(path)/\(verb)", body: [String: String](), doing: doing, as: ApprovalView.self)
        try Output.show(view, asJSON: options.json) { text(view) }
        view.shareNames(with: client)
        client.warnOfAssignedPasswords(view.approvers_with_assigned_password, options)
    }
}
