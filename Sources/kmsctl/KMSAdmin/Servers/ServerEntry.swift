// SPDX-License-Identifier: Apache-2.0
import CommandSupport
import KMSFleet
import KMSModel

/// What a KMS holds for one web server: a credential that can only sign, and until the adoption one that can import.
package protocol ServerEntry {
    var name: String { get }

    /// What identifies it in the KMS's own tools; nil if the KMS has no such server.
    var id: String? { get }

    /// Whether it has a credential already, which stays valid.
    var hasCredential: Bool { get }

    var isRenewer: Bool { get }

    var isEnabled: Bool { get }

    /// Nil if the KMS does not record it.
    var lastUse: String? { get }

    var groups: [(id: String, name: String?)] { get }

    /// When the server file stops allowing imports; nil if it allows none.
    func importExpiry() throws -> Timestamp?

    /// Finds or creates the server's group. It refuses to give the server anything that the operator did not choose.
    ///
    /// - Parameter reusesApp: whether an app that `server add` did not create may become this server.
    func group(named chosen: String?, reusesApp: Bool) throws -> ServerGroup

    /// Creates what is missing. An earlier file of this server can no longer import.
    mutating func issueFile(in group: ServerGroup, seconds: Int64) throws -> ServerFile

    /// Ends its credentials and sessions, and deletes its group if nothing else is in it.
    ///
    /// - Returns: the names of the keys that stay.
    func remove() throws -> [String]
}

/// The places where a KMS keeps its web servers.
package protocol ServerDirectory {
    /// The server need not exist.
    func server(named name: String) throws -> any ServerEntry

    /// - Parameter others: the names of further machines, such as those that have reported.
    func servers(including others: Set<String>) throws -> [any ServerEntry]

    /// The selected group's servers, in a KMS where a server can lack a place for its reports. Nil if that is denied.
    func serversWithRoles() throws -> [String]?

    /// The endpoints that share this KMS's data, as far as the caller can list them.
    func liveNodes() throws -> [String]

    /// Why a new machine may not get all nodes of the cluster; nil if it gets them.
    func causeOfMissingNodes() throws -> String?

    func groupNames() throws -> [String]

    /// The ID that the group's objects have; nil if the KMS shows only one group at a time.
    func id(ofGroup name: String) throws -> String?

    /// How long a server file can import by default, in seconds.
    func defaultImportSeconds() throws -> Int64

    /// Ends the import credential with which this session has logged in.
    func endImports() throws

    /// Deletes a key's stored chain, so that an adoption can store another.
    func deleteChain(ofKey name: String) throws

    /// What one host has reported for each site.
    func servings(of server: FleetTable.Server) throws -> [FleetTable.Serving]
}

extension ServerDirectory {
    package func server(named name: String) throws -> any ServerEntry { throw Self.lackOfServers }

    package func servers(including others: Set<String>) throws -> [any ServerEntry] { throw Self.lackOfServers }

    package func serversWithRoles() throws -> [String]? { [] }

    package func liveNodes() throws -> [String] { [] }

    package func causeOfMissingNodes() throws -> String? { nil }

    package func groupNames() throws -> [String] { [] }

    package func id(ofGroup name: String) throws -> String? { nil }

    package func defaultImportSeconds() throws -> Int64 { 86_400 }

    package func endImports() throws {}

    package func deleteChain(ofKey name: String) throws { throw Self.lackOfServers }

    package func servings(of server: FleetTable.Server) throws -> [FleetTable.Serving] { [] }

    package static var lackOfServers: CommandFailure {
        CommandFailure(
            .input, "kmsctl changes no permissions in this KMS",
            remedy: "`kmsctl server add NAME --print` shows the slot and the policy of a web server.")
    }
}
