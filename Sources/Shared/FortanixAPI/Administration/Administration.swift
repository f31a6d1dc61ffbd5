package import KMSModel

/// GET /sys/v1/accounts. `state` and `auth_type` are gone from newer servers, but the official client needs them.
package struct Account: Codable, Sendable {
    package var acctID: String
    package var name: String
    package var description: String?
    package var customMetadata: [String: String]?
    /// kmsd only: all users need a second factor.
    package var totpRequired: Bool?
    package var state: String?
    package var authType: String?
    package var createdAt: Timestamp?

    package enum CodingKeys: String, CodingKey {
        case acctID = "acct_id"
        case name, description
        case customMetadata = "custom_metadata"
        case totpRequired = "totp_required"
        case state
        case authType = "auth_type"
        case createdAt = "created_at"
    }

    package init(acctID: String, name: String, createdAt: Timestamp?) {
        self.acctID = acctID
        self.name = name
        self.createdAt = createdAt
        state = "Activated"
        authType = "Fortanix"
    }
}

/// POST and PATCH /sys/v1/accounts.
package struct AccountRequest: Codable, Sendable {
    package var name: String?
    package var description: String?
    package var customMetadata: [String: String]?
    /// kmsd only: all users need a second factor.
    package var totpRequired: Bool?

    package enum CodingKeys: String, CodingKey {
        case name, description
        case customMetadata = "custom_metadata"
        case totpRequired = "totp_required"
    }

    package init() {}
}

/// GET /sys/v1/accounts/{id}/usage: how many there are of what an account holds.
package struct AccountUsage: Codable, Sendable {
    package var numOperations: Int
    package var numApp: Int
    package var numGroup: Int
    package var numSobj: Int
    package var numPlugin: Int
    package var numUser: Int

    package enum CodingKeys: String, CodingKey {
        case numOperations = "num_operations"
        case numApp = "num_app"
        case numGroup = "num_group"
        case numSobj = "num_sobj"
        case numPlugin = "num_plugin"
        case numUser = "num_user"
    }

    package init(numOperations: Int, numApp: Int, numGroup: Int, numSobj: Int, numPlugin: Int, numUser: Int) {
        self.numOperations = numOperations
        self.numApp = numApp
        self.numGroup = numGroup
        self.numSobj = numSobj
        self.numPlugin = numPlugin
        self.numUser = numUser
    }
}

/// GET /sys/v1/groups.
package struct Group: Codable, Sendable {
    package var groupID: String
    package var name: String
    package var description: String?
    package var acctID: String
    package var createdAt: Timestamp?
    package var creator: Creator?
    /// nil: nothing needs approval.
    package var approvalPolicy: ApprovalPolicy?
    /// How many objects and apps of the group the caller sees. Only where `with_counts` asks for it.
    package var numSobj: Int?
    package var numApp: Int?
    /// kmsd only: the IDs of the approvers whose password an administrator chose.
    package var approversWithAssignedPassword: [String]?

    package enum CodingKeys: String, CodingKey {
        case groupID = "group_id"
        case name, description
        case acctID = "acct_id"
        case createdAt = "created_at"
        case creator
        case approvalPolicy = "approval_policy"
        case numSobj = "num_sobj"
        case numApp = "num_app"
        case approversWithAssignedPassword = "approvers_with_assigned_password"
    }

    package init(groupID: String, name: String, description: String?, acctID: String, createdAt: Timestamp?) {
        self.groupID = groupID
        self.name = name
        self.description = description
        self.acctID = acctID
        self.createdAt = createdAt
    }
}

/// POST /sys/v1/groups.
package struct GroupRequest: Codable, Sendable {
    package var name: String?
    package var description: String?
    package var approvalPolicy: ApprovalPolicyChange?

    package enum CodingKeys: String, CodingKey {
        case name, description
        case approvalPolicy = "approval_policy"
    }

    package init() {}
}
