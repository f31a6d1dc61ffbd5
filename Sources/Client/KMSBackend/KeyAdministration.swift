// SPDX-License-Identifier: Apache-2.0
package import KMSModel
package import KMSSupport

/// The key operations of `kmsctl` that PKCS#11 has no function for.
package protocol KeyAdministration: Sendable {
    /// Whether the KMS stores a certificate chain with each key version.
    var storesCertificates: Bool { get }

    /// Whether the KMS stores `KeySpecification.attributes`, such as a CKA_ID.
    var storesAttributes: Bool { get }

    /// Fails if the KMS does not support the key's type or name. It sends no request.
    func check(_ specification: KeySpecification) throws(BackendError)

    /// Tests as much of an import as the KMS allows without the key's value. It creates no key.
    func prepareImport(_ specification: KeySpecification, deadline: Deadline) throws(BackendError)

    /// Like `prepareImport`, but it creates nothing at all.
    func testImport(_ specification: KeySpecification, deadline: Deadline) throws(BackendError)

    /// Whether a deleted key still has this name.
    func isReserved(name: String, deadline: Deadline) throws(BackendError) -> Bool

    /// The name of the key that has this version; nil if the text names no version.
    func keyName(ofVersion text: String) -> String?

    /// The KMS's ID of a key with all its versions, even if it is disabled; nil if there is no such key.
    func wholeKey(named name: String, deadline: Deadline) throws(BackendError) -> String?

    /// All versions of a key, the newest last; empty if they have no states of their own.
    func versionStates(of name: String, deadline: Deadline) throws(BackendError) -> [(id: String, isEnabled: Bool)]

    func setEnabled(_ isEnabled: Bool, wholeKey: String, deadline: Deadline) throws(BackendError)

    func recovery(wholeKey: String, deadline: Deadline) throws(BackendError) -> KeyRecovery

    /// A clause that says what `delete` does to this key.
    func deletionNotice(wholeKey: String) -> String

    func delete(wholeKey: String, deadline: Deadline) throws(BackendError)

    /// Generates a version that takes over the key's name. Older versions stay usable.
    func rotate(wholeKey: String, deadline: Deadline) throws(BackendError) -> KeyDescription

    /// Lets a key version do more than before.
    func add(_ operations: KeyOperations, to version: KeyID, deadline: Deadline) throws(BackendError)

    /// The keys of a listing that approach a size limit of the KMS. It sends no request.
    func sizeWarnings(for objects: [KeyDescription]) -> [KeySizeWarning]

    /// Stops this version and all older ones from signing.
    func retire(through version: KeyID, deadline: Deadline) throws(BackendError)

    /// Replaces the chain of a key version in one step.
    ///
    /// - Parameter chain: DER certificates, the leaf first.
    func setCertificates(_ chain: [[UInt8]], notes: String?, of version: KeyID, deadline: Deadline) throws(BackendError)
}

/// How a KMS lets a deleted key come back.
package enum KeyRecovery: Sendable {
    /// kmsd erases the key after a waiting period, unless it is asked to do so immediately.
    case scheduledDeletion
    /// OpenBao keeps a soft-deleted key and its name until it is erased.
    case softDeletion
    /// A cloud always waits, and its own tool recovers the key.
    case byProvider
    case impossible
}

package struct KeySizeWarning: Sendable {
    package let key: String
    package let detail: String
    package let remedy: String

    package init(key: String, detail: String, remedy: String) {
        self.key = key
        self.detail = detail
        self.remedy = remedy
    }
}

extension KeyAdministration {
    package func recovery(wholeKey: String, deadline: Deadline) throws(BackendError) -> KeyRecovery { .byProvider }

    package func sizeWarnings(for objects: [KeyDescription]) -> [KeySizeWarning] { [] }

    package func add(_ operations: KeyOperations, to version: KeyID, deadline: Deadline) throws(BackendError) {
        throw BackendError(
            .unsupported, "this KMS fixes a key's operations when it creates the key",
            remedy: "Generate another key with --operations.")
    }

    package func testImport(_ specification: KeySpecification, deadline: Deadline) throws(BackendError) {
        try prepareImport(specification, deadline: deadline)
    }

    package func isReserved(name: String, deadline: Deadline) throws(BackendError) -> Bool { false }

    package func versionStates(of name: String, deadline: Deadline) -> [(id: String, isEnabled: Bool)] { [] }
}
