import CommandSupport
import FortanixAPI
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
    var created_at: Time
    var expiry: Time

    /// Read as the API has it, shown as everywhere in kmsctl: RFC 3339.
    struct Time: Codable {
        var text: String

        init(from decoder: any Decoder) throws { text = try Timestamp(from: decoder).rfc3339 }

        func encode(to encoder: any Encoder) throws { try text.encode(to: encoder) }
    }

    var request: String { "\(method) \(operation)" }

    func text(_ client: AdminClient) throws -> String {
        Table.list([
            ("Id", request_id),
            ("Status", status),
            ("Request", request),
            ("Body", try body.map { try Output.compact($0) }),
            ("Description", description),
            ("Asked by", client.name(of: requester)),
            ("Approved by", approvers.isEmpty ? nil : client.names(of: approvers)),
            ("Denied by", denier.flatMap { client.name(of: $0) }),
            ("May approve", reviewers.map { client.names(of: $0) }),
            ("Created", created_at.text),
            ("Expires", expiry.text),
        ])
    }
}

extension ApprovalView: Listed {
    static var list: ObjectList { .approvals }
    var listedID: String? { request_id }
    var listedName: String? { nil }
}

extension AdminClient {
    /// Of a user or an app; else the id.
    func name(of creator: Creator) -> String? {
        guard let id = creator.user ?? creator.app else { return nil }
        // An app learns nothing of others.
        guard case .user = identity else { return id }
        return names.name(of: id, in: creator.user == nil ? .apps : .users, self) ?? id
    }

    func names(of creators: [Creator]) -> String { creators.compactMap(name).joined(separator: ", ") }
}
