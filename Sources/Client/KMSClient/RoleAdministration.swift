// SPDX-License-Identifier: Apache-2.0
package import KMSBackend
package import KMSModel
package import KMSSupport

/// A machine for which kmsctl creates roles: a web server, or a group's renewer.
package struct RoleHolder: Hashable, Sendable {
    package enum Kind: String, CaseIterable, Sendable { case server, renewer }

    package let kind: Kind
    /// A renewer has the name of its group.
    package let name: String
    package let group: String

    package init(_ kind: Kind, name: String, group: String) {
        self.kind = kind
        self.name = name
        self.group = group
    }

    package var roles: [Role] { kind == .server ? [.signing, .setup] : [.renewal] }
}

/// What one credential of a holder can do.
package enum Role: String, Sendable {
    case signing
    /// It imports keys and stores their chains, until the adoption ends it.
    case setup
    case renewal
}

/// A place for keys, with one set of permissions.
package struct KeyGroup: Sendable {
    package let name: String
    /// Whether kmsctl has created it for web servers.
    package let isOwn: Bool

    package var isForAuthority: Bool { name.hasPrefix(Self.authorityPrefix) }

    /// One line of a policy covers the groups of all CAs.
    package static var authorityPrefix: String { "kms-ca/" }
}

/// A KMS in which kmsctl creates groups, roles and policies. It changes and deletes only those that it has created.
package protocol RoleAdministration: Sendable {
    /// The same session, for the keys of another group.
    func inGroup(_ name: String) -> any Backend

    /// The addresses of the cluster's live nodes; empty if the credential cannot read them, or there is no leader.
    ///
    /// Later requests see every write that precedes this call.
    func nodes(deadline: Deadline) -> [String]

    /// The number of the cluster's nodes, including stopped ones; nil if its storage has no list of them.
    func memberCount(deadline: Deadline) throws(BackendError) -> Int?

    func groups(deadline: Deadline) throws(BackendError) -> [KeyGroup]

    func createGroup(_ name: String, deadline: Deadline) throws(BackendError)

    /// Lets a renewer sign with the key of a CA.
    func permit(_ renewer: RoleHolder, toSignAs authority: String, deadline: Deadline) throws(BackendError)

    /// Deletes the group if kmsctl has created it, and it has neither a key nor a holder.
    func deleteUnusedGroup(_ name: String, deadline: Deadline) throws(BackendError)

    func holders(deadline: Deadline) throws(BackendError) -> [RoleHolder]

    /// Fails if something that kmsctl has not created has a name that the holder needs.
    func checkNames(of holder: RoleHolder, deadline: Deadline) throws(BackendError)

    /// Creates or repairs the holder's roles and policies. Its credentials stay valid.
    func create(_ holder: RoleHolder, deadline: Deadline) throws(BackendError)

    /// Deletes the holder with its credentials and sessions.
    func delete(_ holder: RoleHolder, deadline: Deadline) throws(BackendError)

    /// A further credential. With `seconds`, it expires then, and replaces the role's earlier ones.
    func issue(_ role: Role, of holder: RoleHolder, seconds: Int64?, deadline: Deadline) throws(BackendError) -> Secret

    /// Whether the role accepts the credential. It attempts no login.
    func accepts(_ credential: Secret, as role: Role, of holder: RoleHolder, deadline: Deadline) throws(BackendError)
        -> Bool

    /// When the holder's setup credential expires; nil if it has none.
    func setupExpiry(of holder: RoleHolder, deadline: Deadline) throws(BackendError) -> Timestamp?

    /// Ends the setup credential with which this session has logged in.
    func endOwnSetup(deadline: Deadline) throws(BackendError)

    /// The settings with which the holder reaches its group, without endpoints and credential.
    func settings(of holder: RoleHolder) -> [String: String]
}

extension Backend {
    package var roleAdministration: (any RoleAdministration)? { administration as? any RoleAdministration }
}
