import FortanixAPI
import KMSModel

/// A group as kmsd or DSM describes it. The policy stays plain JSON, because DSM's can have more than kmsd's.
struct GroupResponse: Decodable {
    var groupID: String
    var name: String
    var description: String?
    var createdAt: Timestamp?
    var approvalPolicy: JSONValue?
    var approversWithAssignedPassword: [String]?

    enum CodingKeys: String, CodingKey {
        case groupID = "group_id"
        case name, description
        case createdAt = "created_at"
        case approvalPolicy = "approval_policy"
        case approversWithAssignedPassword = "approvers_with_assigned_password"
    }

    /// Whether the policy names an approver. In DSM a policy without one is a removed policy.
    var needsApproval: Bool {
        guard case .object(let fields)? = approvalPolicy else { return false }
        return ["quorum", "user", "app"].contains { if case .null = fields[$0] ?? .null { false } else { true } }
    }
}
