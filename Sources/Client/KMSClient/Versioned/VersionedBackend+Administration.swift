// SPDX-License-Identifier: Apache-2.0
internal import KMSBackend
internal import KMSSupport

extension VersionedBackend {
    var administration: (any KeyAdministration)? { self }
    var storesCertificates: Bool { false }
    var storesAttributes: Bool { false }

    /// Checks the name and the attributes of a new key, without a request.
    func newName(for specification: KeySpecification, doing: String) throws(BackendError) -> String {
        // After a conflict, the token retries with a random name and the label beside it. That cannot be stored here.
        let label = specification.attributes["label"].flatMap { $0.isEmpty ? nil : String(decoding: $0, as: UTF8.self) }
        guard !specification.isTransient, let name = label ?? specification.name else {
            throw BackendError(.unsupported, "\(doing): the KMS does not support session keys")
        }
        guard parse(name)?.name == name else {
            throw BackendError(
                .invalid, "\"\(name)\" is not a valid key name in this KMS, which allows \(nameRule)",
                remedy: "Choose another name.")
        }
        if !storesAttributes {
            try specification.requireNoAttributes(butLabel: name, id: "\(name)/VERSION", doing: doing)
        }
        return name
    }

    /// The description of a version that was just created.
    func created(_ key: KeyDescription) -> KeyDescription { labelled([key], endsWithCurrent: true).first ?? key }

    /// `NAME/VERSION` limits an operation to that version.
    func wholeKey(named name: String, deadline: Deadline) throws(BackendError) -> String? {
        guard let id = parse(name) else { return nil }
        let found = try BackendError.ignoring(.notFound) { () throws(BackendError) in try selected(id.text, deadline) }
        return found?.isEmpty == false ? id.text : nil
    }

    func selected(_ wholeKey: String, _ deadline: Deadline) throws(BackendError) -> [(id: KeyVersion, isEnabled: Bool)]
    {
        let wanted = try id(of: KeyID(wholeKey))
        return try states(of: wanted.name, deadline: deadline).filter {
            $0.id.version == wanted.version ?? $0.id.version
        }
    }

    /// Enables only the newest version, because older ones may have been disabled for a reason.
    func setEnabled(_ isEnabled: Bool, wholeKey: String, deadline: Deadline) throws(BackendError) {
        let wanted = try id(of: KeyID(wholeKey))
        guard wanted.version == nil else { return try setEnabled(isEnabled, version: wanted, deadline: deadline) }
        let versions = try selected(wholeKey, deadline)
        for version in versions.suffix(isEnabled ? 1 : versions.count) where version.isEnabled != isEnabled {
            try setEnabled(isEnabled, version: version.id, deadline: deadline)
        }
    }

    func versionStates(of name: String, deadline: Deadline) throws(BackendError) -> [(id: String, isEnabled: Bool)] {
        try selected(name, deadline).map { ($0.id.text, $0.isEnabled) }
    }

    func keyName(ofVersion text: String) -> String? { parse(text).flatMap { $0.version == nil ? nil : $0.name } }

    /// Returns the key's name, and fails for `NAME/VERSION`.
    func name(ofWholeKey text: String) throws(BackendError) -> String {
        let id = try id(of: KeyID(text))
        guard id.version == nil else {
            throw BackendError(
                .unsupported, "\(text) is one version of a key, but this operation applies to all versions",
                remedy: "Specify \(id.name). To stop one version from signing, use `kmsctl key disable`.")
        }
        return id.name
    }

    func retire(through version: KeyID, deadline: Deadline) throws(BackendError) {
        throw BackendError(
            .unsupported, "kmsctl does not retire versions in this KMS", remedy: "Use `kmsctl key disable`.")
    }

    func setCertificates(_ chain: [[UInt8]], notes: String?, of version: KeyID, deadline: Deadline) throws(BackendError)
    {
        throw BackendError(.unsupported, "this KMS cannot add a certificate to a key")
    }
}
