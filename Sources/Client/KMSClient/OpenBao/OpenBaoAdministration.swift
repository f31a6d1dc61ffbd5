// SPDX-License-Identifier: Apache-2.0
package import KMSBackend
internal import KMSModel
package import KMSSupport
internal import KMSTransport
internal import OpenSSLCrypto

extension OpenBaoTransit: KeyAdministration {
    package var administration: (any KeyAdministration)? { self }

    package var storesCertificates: Bool { true }

    package var storesAttributes: Bool { false }

    package func check(_ specification: KeySpecification) throws(BackendError) {
        let type = try OpenBaoKeyType(specification, doing: "unsupported key type")
        guard type.type != .hmac || (256...4_096).contains(specification.bits ?? 0) else {
            throw BackendError(.unsupported, "the KMS supports HMAC keys of 256 to 4096 bits")
        }
        guard OpenBaoKeyID.isName(specification.name ?? "") else {
            throw BackendError(
                .invalid, "\"\(specification.name ?? "")\" is not a valid key name in this KMS",
                remedy: "Choose a name of letters, digits and _, with - and . allowed in between.")
        }
    }

    package func keyName(ofVersion text: String) -> String? { OpenBaoKeyID(text)?.name }

    package func wholeKey(named name: String, deadline: Deadline) throws(BackendError) -> String? {
        if let id = OpenBaoKeyID(name) {
            throw BackendError(
                .unsupported, "\(name) is one version of a key, but this operation applies to all versions",
                remedy: "Specify \(id.name). To stop old versions from signing, set min_encryption_version.")
        }
        return try keys(named: name, deadline: deadline).isEmpty ? nil : name
    }

    /// OpenBao calls this soft deletion.
    package func setEnabled(_ isEnabled: Bool, wholeKey name: String, deadline: Deadline) throws(BackendError) {
        let doing = "\(isEnabled ? "enable" : "disable") \(name)"
        let key = try call("keys/\(name)", method: .get, as: OpenBaoKey.self, doing: doing, deadline: deadline)
        guard key.isDeleted != nil else {
            throw BackendError(
                .unsupported, "\(doing): Vault cannot disable keys",
                remedy: "Deny the key's paths in the policies, or rotate it and set min_encryption_version.")
        }
        let path = "keys/\(name)/" + (isEnabled ? "soft-delete-restore" : "soft-delete")
        try order(path, method: isEnabled ? .post : .delete, doing: doing, deadline: deadline)
    }

    package func recovery(wholeKey name: String, deadline: Deadline) throws(BackendError) -> KeyRecovery {
        let key = try call("keys/\(name)", method: .get, as: OpenBaoKey.self, doing: "read \(name)", deadline: deadline)
        return key.isDeleted == nil ? .impossible : .softDeletion
    }

    package func deletionNotice(wholeKey name: String) -> String {
        "deleting \"\(name)\" deletes all its versions and their certificates"
    }

    package func delete(wholeKey name: String, deadline: Deadline) throws(BackendError) {
        try allowDeletion(of: name, doing: "delete \(name)", deadline: deadline)
        try order("keys/\(name)", method: .delete, doing: "delete \(name)", deadline: deadline)
    }

    package func rotate(wholeKey name: String, deadline: Deadline) throws(BackendError) -> KeyDescription {
        let doing = "rotate \(name)"
        let response = try write(
            .post, path.transit("keys/\(name)/rotate"), json: JSONText().finish(), isRepeatable: false, doing: doing,
            deadline: deadline)
        let key = try WireJSON.decode(OpenBaoAnswer<OpenBaoKey>.self, response, doing: doing).data
        let versions = descriptions(of: key, name: name, in: try libraryContext(doing: doing))
        guard let latest = versions.last(where: { $0.type != .certificate }) else {
            throw BackendError(.protocolViolation, "\(doing): the KMS response has no key")
        }
        return latest
    }

    package func retire(through version: KeyID, deadline: Deadline) throws(BackendError) {
        let doing = "retire \(version)"
        let id = try OpenBaoKeyID(version, doing: doing)
        // Transit would accept a lower value, and let a revoked version sign again.
        let key = try call("keys/\(id.name)", method: .get, as: OpenBaoKey.self, doing: doing, deadline: deadline)
        guard id.version >= key.firstForSigning ?? 0 else { return }
        var body = JSONText()
        body.add("min_encryption_version", min(id.version, .max - 1) + 1)
        try order("keys/\(id.name)/config", body, doing: doing, deadline: deadline)
    }

    package func setCertificates(_ chain: [[UInt8]], notes: String?, of version: KeyID, deadline: Deadline)
        throws(BackendError)
    {
        let doing = "import a certificate"
        let id = try OpenBaoKeyID(version, doing: doing)
        var body = JSONText()
        let context = try libraryContext(doing: doing)
        do throws(CryptoError) {
            var chain = chain
            if let notes, let leaf = chain.first {
                chain.append(try OpenBaoChainNotes.certificate(with: notes, leaf: leaf, in: context))
            }
            body.add("certificate_chain", String(decoding: try KeyFile.text(of: chain), as: UTF8.self))
        } catch {
            throw BackendError(.invalid, "\(doing): \(error)")
        }
        body.add("version", id.version)
        try order("keys/\(id.name)/set-certificate", body, doing: doing, deadline: deadline)
    }
}
