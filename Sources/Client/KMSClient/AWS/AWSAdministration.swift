// SPDX-License-Identifier: Apache-2.0
package import KMSBackend
internal import KMSModel
package import KMSSupport

extension AWSKMS: KeyAdministration {
    package var administration: (any KeyAdministration)? { self }

    package var storesCertificates: Bool { false }

    package var storesAttributes: Bool { true }

    package func check(_ specification: KeySpecification) throws(BackendError) {
        _ = try AWSKMS.spec(for: specification, doing: "unsupported key type")
    }

    package func prepareImport(_ specification: KeySpecification, deadline: Deadline) throws(BackendError) {
        try AWSKMS.checkImport(of: specification.type, doing: "import a key")
        guard let name = specification.name, AWSKeyName.isAlias(name),
            try wholeKey(named: name, deadline: deadline) != nil
        else { return }
        throw BackendError(.conflict, "another key has the alias \"\(name)\"", remedy: "Choose another name.")
    }

    package func keyName(ofVersion text: String) -> String? { nil }

    package func wholeKey(named name: String, deadline: Deadline) throws(BackendError) -> String? {
        guard AWSKeyName.isAlias(name) || name.hasPrefix("arn:") else { return try key(tagged: name, deadline) }
        let query = try AWSKeyQuery(entry: name, region: region)
        guard let key = try metadata(for: query, deadline: deadline), key.state != "PendingDeletion" else { return nil }
        return query.reference(to: key.id)
    }

    /// A label that cannot be an alias is in a tag, where it need not be unique.
    private func key(tagged label: String, _ deadline: Deadline) throws(BackendError) -> String? {
        var found: Set<String> = []
        var page: PageToken?
        repeat {
            let response = try list(page: page, deadline: deadline)
            found.formUnion(response.keys.filter { $0.label == Array(label.utf8) }.map { AWSKeyName($0.id).reference })
            page = response.next
        } while page != nil
        guard found.count <= 1 else {
            throw BackendError(.conflict, "\(found.count) keys have the label \"\(label)\"", remedy: "Use the key ID.")
        }
        return found.first
    }

    package func setEnabled(_ isEnabled: Bool, wholeKey id: String, deadline: Deadline) throws(BackendError) {
        let (operation, verb) = isEnabled ? ("EnableKey", "enable") : ("DisableKey", "disable")
        _ = try call(AWSCall(operation, doing: "\(verb) \(id)", key: id), as: AWSNothing.self, deadline: deadline) {
            _ in
        }
    }

    package func deletionNotice(wholeKey id: String) -> String {
        "AWS deletes key \(id) in \(deletionDays) days; to cancel: aws kms cancel-key-deletion --key-id \(id)"
    }

    package func delete(wholeKey id: String, deadline: Deadline) throws(BackendError) {
        let call = AWSCall("ScheduleKeyDeletion", doing: "delete \(id)", key: id, isRepeatable: false)
        _ = try self.call(call, as: AWSNothing.self, deadline: deadline) { $0.add("PendingWindowInDays", deletionDays) }
        recent.note(id) { $0.isDeleted = true }
        Log.warning(deletionNotice(wholeKey: id))
    }

    package func rotate(wholeKey: String, deadline: Deadline) throws(BackendError) -> KeyDescription {
        throw BackendError(
            .unsupported, "AWS KMS cannot rotate asymmetric or HMAC keys",
            remedy:
                "Generate a key under a new name. For an adopted site, run `kmsctl site rotate NAME` on its server."
        )
    }

    package func retire(through version: KeyID, deadline: Deadline) throws(BackendError) {
        throw BackendError(.unsupported, "AWS KMS has no key versions")
    }

    package func setCertificates(_ chain: [[UInt8]], notes: String?, of version: KeyID, deadline: Deadline)
        throws(BackendError)
    {
        throw BackendError(.unsupported, "AWS KMS stores no certificates")
    }
}
