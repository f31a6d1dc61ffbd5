// SPDX-License-Identifier: Apache-2.0
import CommandSupport
import KMSClient
import KMSFleet
import KMSSupport

/// What a KMS holds for one group's renewer: its record, and its credential if kmsctl can create one there.
package protocol RenewerEntry {
    var groupName: String { get }

    /// Nil if the KMS has no groups.
    var groupID: String? { get }

    /// The name of the renewer's own identity; nil if it uses the module's credential.
    var identity: String? { get }

    var record: RenewerRecord? { get }

    /// Whether `remove` has anything to do.
    var exists: Bool { get }

    /// Fails if an administrator has stopped the renewer's identity.
    func checkIdentity() throws

    /// Creates the identity if it is missing, and returns its credential.
    ///
    /// - Parameters:
    ///   - replacing: whether an earlier credential must end.
    ///   - saved: the one that this machine has, for a KMS that shows a credential only once.
    mutating func credential(replacing: Bool, saved: Secret?) throws -> Secret?

    /// Lets the renewer's identity sign with the key of a CA.
    func permit(_ authority: Authority) throws

    /// How that credential reaches the KMS.
    func connection() throws -> SavedConnection

    /// Returns whether the stored record was another one.
    func publish(_ new: RenewerRecord) throws -> Bool

    func remove() throws
}

/// The places where a KMS keeps its renewers.
package protocol RenewerDirectory {
    /// Returns nil if there is no such group.
    func renewerEntry(ofGroup name: String) throws -> (any RenewerEntry)?

    /// Creates a group for a renewer.
    func newRenewerEntry(ofGroup name: String) throws -> any RenewerEntry

    /// The renewer of a KMS without groups. That takes at most one request.
    func soleRenewer() throws -> RenewerRecord?
}

/// The renewer of a KMS that stores no chains. It uses the module's credential, and the KMS knows nothing of it.
struct FolderRenewer: RenewerEntry {
    let groupName: String
    let slot: Configuration.Slot

    var groupID: String? { nil }
    var identity: String? { nil }
    var record: RenewerRecord? { nil }
    var exists: Bool { false }

    func checkIdentity() {}
    func credential(replacing: Bool, saved: Secret?) -> Secret? { nil }
    func permit(_ authority: Authority) {}
    func connection() -> SavedConnection { SavedConnection(slot) }
    func publish(_ new: RenewerRecord) -> Bool { false }
    func remove() {}
}

extension RenewerDirectory {
    package func renewerEntry(ofGroup name: String) throws -> (any RenewerEntry)? { try newRenewerEntry(ofGroup: name) }

    package func newRenewerEntry(ofGroup name: String) throws -> any RenewerEntry {
        throw CommandFailure(.refused, "this KMS has no renewers")
    }

    package func soleRenewer() throws -> RenewerRecord? { nil }

}
