import FortanixAPI
import KMSModel

/// A group as kmsd or DSM describes it. The policy stays plain JSON, because DSM's can have more than kmsd's.
package struct GroupResponse: Decodable {
    package var groupID: String
    package var name: String
    package var description: String?
    package var createdAt: Timestamp?
    package var approvalPolicy: JSONValue?
    package var approversWithAssignedPassword: [String]?

    package enum CodingKeys: String, CodingKey {
        case groupID = "group_id"
        case name, description
        case createdAt = "created_at"
        case approvalPolicy = "approval_policy"
        case approversWithAssignedPassword = "approvers_with_assigned_password"
    }

    /// Whether the policy names an approver. In DSM a policy without one is a removed policy.
    package var needsApproval: Bool {
        guard case .object(let fields)? = approvalPolicy else { return false }
        return ["quorum", "user", "app"].contains { if case .null = fields[$0] ?? .null { false } else { true } }
    }
}
