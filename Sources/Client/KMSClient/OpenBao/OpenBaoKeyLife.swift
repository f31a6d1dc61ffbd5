package import KMSBackend
internal import KMSModel
package import KMSSupport
internal import KMSTransport

// A key comes and goes. Transit makes nothing twice: to a name that is taken it answers as if it had made the key, so that
// it is asked first, and may then be told again.

extension OpenBaoTransit {
    package func generate(
        _ specification: KeySpecification, deadline: Deadline
    ) throws(BackendError) -> KeyDescription {
        let doing = "generate a key"
        let name = try freeName(for: specification, doing: doing, deadline: deadline)
        let type = try OpenBaoKeyType(specification, doing: doing)
        guard specification.type != .rsa || specification.publicExponent ?? 65_537 == 65_537 else {
            throw BackendError(.unsupported, "\(doing): the KMS generates RSA keys with the exponent 65537 only")
        }
        var body = JSONText()
        body.add("type", type.name)
        if type.bits == 0 { body.add("key_size", (specification.bits ?? 0) / 8) }
        if specification.operations.contains(.export) { body.add("exportable", raw: Array("true".utf8)) }
        try order("keys/\(name)", body, doing: doing, deadline: deadline)
        return try made(name, as: specification, doing: doing, deadline: deadline)
    }

    package func delete(_ key: KeyID, deadline: Deadline) throws(BackendError) {
        let doing = "delete \(key)"
        let id = try OpenBaoKeyID(key, doing: doing)
        let known = try call("keys/\(id.name)", method: .get, as: OpenBaoKey.self, doing: doing, deadline: deadline)
        guard id.isWhole else {
            throw BackendError(
                .unsupported, "\(doing): a certificate can only be replaced, or deleted with its key")
        }
        guard known.latestVersion == 1 else {
            throw BackendError(
                .unsupported,
                "\(doing): the KMS deletes a key with all its \(known.latestVersion) versions; to do that, use"
                    + " the KMS's own tool")
        }
        guard known.allowsDeletion == true else {
            throw BackendError(
                .forbidden, "\(doing): the key lacks deletion_allowed", remedy: "Use `kmsctl key delete`.")
        }
        try order("keys/\(id.name)", method: .delete, doing: doing, deadline: deadline)
    }

    // MARK: -

    /// A name that no key has, and that can be one.
    func freeName(
        for specification: KeySpecification, doing: String, deadline: Deadline
    ) throws(BackendError) -> String {
        guard !specification.isTransient, let name = specification.name else {
            throw BackendError(.unsupported, "\(doing): the KMS does not support session keys")
        }
        // The name that a second key of one label would get.
        if let label = specification.attributes["label"], !label.isEmpty {
            throw BackendError(
                .conflict,
                "\(doing): the label must be unique and use only letters, digits and _, with - and . allowed in between"
            )
        }
        guard OpenBaoKeyID.isName(name) else {
            throw BackendError(.conflict, "\(doing): \"\(name)\" is not a valid key name in this KMS")
        }
        let id = OpenBaoKeyID(name: name, version: 1)
        try specification.requireNoAttributes(butLabel: name, id: id.text, doing: doing)
        guard try keys(name, deadline).isEmpty else {
            throw BackendError(.conflict, "\(doing): key \(name) already exists")
        }
        return name
    }

    func allowDeletion(of name: String, doing: String, deadline: Deadline) throws(BackendError) {
        var body = JSONText()
        body.add("deletion_allowed", raw: Array("true".utf8))
        try order("keys/\(name)/config", body, doing: doing, deadline: deadline)
    }

    /// Completes a new key. A node that is not the leader may know of it some milliseconds later.
    func made(_ name: String, as specification: KeySpecification, doing: String, deadline: Deadline)
        throws(BackendError) -> KeyDescription
    {
        var isProtected = !specification.isDestroyable
        do {
            if !isProtected { try allowDeletion(of: name, doing: doing, deadline: deadline) }
        } catch {
            isProtected = true
            Log.warning("the key \(name) was created, but only an administrator can delete it: \(error.message)")
        }
        let patience = deadline.limited(toMilliseconds: 2_000)
        while true {
            if var key = try keys(name, deadline).last(where: { $0.type != .certificate }) {
                // A host may have wanted none.
                key.attributes["label"] = Array(name.utf8)
                key.isProtected = isProtected
                return key
            }
            guard !patience.isOver else {
                throw BackendError(.protocolViolation, "\(doing): the KMS created key \(name) but does not return it")
            }
            Gate.pause(milliseconds: 20)
        }
    }
}

extension OpenBaoKeyType {
    init(_ specification: KeySpecification, doing: String) throws(BackendError) {
        let found = OpenBaoKeyType.all.first { type in
            type.type == specification.type && type.curve == specification.curve
                && (type.bits == 0 || type.curve != nil || type.bits == specification.bits)
        }
        guard let found else {
            throw BackendError(
                .unsupported,
                "\(doing): the KMS supports RSA with 2048, 3072 and 4096 bits, P-256, P-384, P-521, Ed25519,"
                    + " ML-DSA, AES with 128 and 256 bits, and HMAC")
        }
        self = found
    }
}
