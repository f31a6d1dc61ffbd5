// SPDX-License-Identifier: Apache-2.0
import KMSBackend
import KMSSupport

/// Makes a `FakeBackend` a KMS that stores neither attributes nor certificates, like the clouds.
struct FakeAdministration: KeyAdministration {
    let storesCertificates = false
    let storesAttributes = false

    private var unused: BackendError { BackendError(.unsupported, "only kmsctl calls this") }

    func check(_ specification: KeySpecification) {}
    func prepareImport(_ specification: KeySpecification, deadline: Deadline) {}
    func keyName(ofVersion text: String) -> String? { nil }
    func wholeKey(named name: String, deadline: Deadline) throws(BackendError) -> String? { throw unused }
    func setEnabled(_ isEnabled: Bool, wholeKey: String, deadline: Deadline) throws(BackendError) { throw unused }
    func deletionNotice(wholeKey: String) -> String { "" }
    func delete(wholeKey: String, deadline: Deadline) throws(BackendError) { throw unused }
    func rotate(wholeKey: String, deadline: Deadline) throws(BackendError) -> KeyDescription { throw unused }
    func retire(through version: KeyID, deadline: Deadline) throws(BackendError) { throw unused }

    func setCertificates(_ chain: [[UInt8]], notes: String?, of version: KeyID, deadline: Deadline) throws(BackendError)
    {
        throw unused
    }
}
