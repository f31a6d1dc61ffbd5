import CommandSupport
import FortanixAPI
import KMSAdmin
import KMSModel

/// An approval request as kmsctl reads and shows it; the names of the JSON are the API's.
struct ApprovalView: Codable {
    var request_id: String
    var status: String
    var method: String
    var operation: String
    var description: String?
    /// Of the request that waits.
    var body: JSONValue?
    var requester: Creator
    var approvers: [Creator]
    var denier: Creator?
    /// Who may approve.
    var reviewers: [Creator]?
    var subjects: [JSONValue]?
    var created_at: Time
    var expiry: Time
    // Only kmsd has these, and only reviewers get the last two.
    var requester_name: String?
    var digest: String?
    var started_at: Time?
    var delivered_once: Bool?
    var approvers_with_assigned_password: [String]?
    var names: [String: String]?
    var policies: [String: ApprovalPolicy]?
    var current: [String: JSONValue]?

    /// Read as the API has it, shown as everywhere in kmsctl: RFC 3339.
    struct Time: Codable {
        var text: String

        init(from decoder: any Decoder) throws { text = try Timestamp(from: decoder).rfc3339 }

        func encode(to encoder: any Encoder) throws { try text.encode(to: encoder) }
    }

    var request: String { "\(method) \(operation)" }

    var isKeyCopy: Bool { description?.hasPrefix(ExportApprovals.purposePrefix) == true }

    var resultCommand: String {
        if isKeyCopy { return "kmsctl key copy again" }
        return "kmsctl approval result \(request_id)" + (delivered_once == true ? " --output FILE" : "")
    }

    /// Tells the client the names that came with the request.
    func shareNames(with client: AdminClient) {
        for (id, name) in names ?? [:] { client.names.learn(name, of: id) }
        if let requester_name, let id = requester.user ?? requester.app { client.names.learn(requester_name, of: id) }
    }

    func text(_ client: AdminClient) throws -> String {
        let summary = ApprovalSummary(view: self, client: client)
        let head: [(String, String?)] = [
            ("Id", request_id),
            ("Status", status),
            ("Request", request),
            ("Concerns", summary.subjects),
            ("Digest", summary.digest),
        ]
        let changes: [(String, String?)] = summary.changes.map { ("Change", $0) }
        let rest: [(String, String?)] = [
            ("Result", delivered_once == true ? "a secret, which the requester receives once" : nil),
            ("Body", try body.map { try Output.compact($0) }),
            ("Description", description),
            ("Asked by", client.name(of: requester)),
            ("Approved by", approvers.isEmpty ? nil : client.names(of: approvers)),
            ("Denied by", denier.flatMap { client.name(of: $0) }),
            ("May approve", reviewers.map { client.names(of: $0) }),
            ("Created", created_at.text),
            ("Ran", started_at?.text),
            ("Expires", expiry.text),
        ]
        return Table.list(head + changes + rest)
    }
}

extension ApprovalView: Listed {
    static var list: ObjectList { .approvals }
    var listedID: String? { request_id }
    var listedName: String? { nil }
}

extension AdminClient {
    /// A name that is known without a request, such as one that came with an approval request.
    func knownName(of id: String) -> String? { names.name(of: id, in: .approvals, self) }

    /// Of a user or an app; else the id.
    func name(of creator: Creator) -> String? {
        guard let id = creator.user ?? creator.app else { return nil }
        // An app learns nothing of others.
        guard case .user = identity else { return knownName(of: id) ?? id }
        return names.name(of: id, in: creator.user == nil ? .apps : .users, self) ?? id
    }

    func names(of creators: [Creator]) -> String { creators.compactMap(name).joined(separator: ", ") }
}
