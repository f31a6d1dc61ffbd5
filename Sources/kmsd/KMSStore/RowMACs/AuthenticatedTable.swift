// SPDX-License-Identifier: Apache-2.0

/// A table whose rows grant or name something. Its list of columns is a storage format.
///
/// Sealed columns authenticate themselves, and change with the master key, so they are left out.
struct AuthenticatedTable {
    let name: String
    /// The primary key, whose first column is the ID that a reader checks.
    let key: [String]
    private let others: [String]
    /// Selects the authenticated rows, with "@" in the place of the row's name.
    private var condition: String = "1"

    private init(_ name: String, key: String, _ others: String = "") {
        self.name = name
        self.key = key.split(separator: " ").map(String.init)
        self.others = others.split(whereSeparator: \.isWhitespace).map(String.init)
    }

    static let object: Self = Self("sobject", key: "kid", "acct_id group_id name obj_type attributes")
    static let account: Self = Self("account", key: "acct_id", "name client_configurations totp_required")
    static let group: Self = Self("group", key: "group_id", "acct_id name client_configurations approval_policy")
    static let app: Self = Self(
        "app", key: "app_id",
        """
        acct_id name app_type enabled default_group secret_hash role ip_addresses client_configurations credential
        certificate_hash previous_hash previous_until
        """)
    static let appGroup: Self = Self("app_group", key: "app_id group_id", "permissions")
    static let user: Self = Self("user", key: "user_id", "email password_hash password_set_by_administrator")
    static let member: Self = Self("member", key: "user_id acct_id", "role enabled pending")
    static let memberGroup: Self = Self("member_group", key: "user_id acct_id group_id", "roles")
    /// An older state would make used codes valid again.
    static let totp: Self = Self("totp", key: "user_id", "totp_id sealed_state")
    static let plugin: Self = Self("plugin", key: "plugin_id", "acct_id name attributes")
    static let approval: Self = Self(
        "approval_request", key: "request_id", "acct_id requester expiry status attributes started_at")

    /// The tables that kmsd writes.
    static let all: [Self] = [
        object, account, group, app, appGroup, user, member, memberGroup, totp, plugin, approval,
        Self("plugin_group", key: "plugin_id group_id"), Self("tls_identity", key: "name", "certificate"),
        Self("revocation", key: "subject", "sequence line"),
        Self("setting", key: "name", "value")
            .only("(@.name IN ('hosts', 'allowed-exports', 'accepted-damage') OR @.name GLOB 'suspended-vote:*')"),
    ]

    /// An added trigger would have kmsd itself make a change, and authenticate it.
    static let triggers: Self = Self("sqlite_master", key: "name", "sql").only("@.type = 'trigger'")

    private func only(_ condition: String) -> Self {
        var table = self
        table.condition = condition
        return table
    }

    var columns: [String] { key + others }

    // The SQL expressions for a row of the given name.

    func includes(_ row: String) -> String { condition.replacing("@", with: row) }

    func id(_ row: String) -> String { key.map { "\(row).\($0)" }.joined(separator: " || ' ' || ") }

    func mac(_ row: String) -> String {
        "kmsd_mac('\(name)', \(columns.map { "\(row).\($0)" }.joined(separator: ", ")))"
    }

    /// Selects the row's entry in `row_mac`.
    func entry(_ row: String) -> String { "kind = '\(name)' AND id = \(id(row))" }

    func isEdited(_ row: String) -> String { "\(mac(row)) IS NOT (SELECT mac FROM row_mac WHERE \(entry(row)))" }
}
