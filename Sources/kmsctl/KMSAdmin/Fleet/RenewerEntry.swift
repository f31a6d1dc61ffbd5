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

extension RenewerDirectory {
    package func renewerEntry(ofGroup name: String) throws -> (any RenewerEntry)? { try newRenewerEntry(ofGroup: name) }

    package func newRenewerEntry(ofGroup name: String) throws -> any RenewerEntry { throw Self.lackOfCertificates }

    package func soleRenewer() throws -> RenewerRecord? { nil }

    static var lackOfCertificates: CommandFailure {
        CommandFailure(
            .refused, "a renewer stores certificates in the KMS, and kmsctl stores none in this one",
            remedy: "Use `kmsctl cert renew --chain-file`.")
    }
}
