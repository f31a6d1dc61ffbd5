// SPDX-License-Identifier: Apache-2.0
internal import FoundationEssentials
package import KMSBackend
internal import KMSModel
package import KMSSupport
package import OpenSSLCrypto

/// Manages the keys of a KMS, and keeps their PKCS#11 attributes and certificates in `object_dir`.
package final class ObjectOverlay: Backend {
    private let kms: any Backend
    private let keys: SlotKeys
    private let hasNamedKeys: Bool
    private let files: ObjectFiles

    /// Returns nil without the setting, and for kmsd and DSM, which store everything.
    package init?(_ kms: any Backend, of slot: Configuration.Slot, context: LibraryContext, keys own: SlotKeys) {
        guard let folder = slot.objectDirectory, kms.administration != nil else { return nil }
        (self.kms, keys, hasNamedKeys) = (kms, own, !slot.keys.isEmpty)
        files = ObjectFiles(folder: folder, context: context)
    }

    package var capabilities: Capabilities { kms.capabilities }

    package func authenticate(_ credential: Secret, deadline: Deadline) throws(BackendError) {
        try kms.authenticate(credential, deadline: deadline)
    }

    package func export(_ key: KeyID, deadline: Deadline) throws(BackendError) -> Secret {
        try kms.export(key, deadline: deadline)
    }

    package func agree(_ key: KeyID, with peer: KeyID, as specification: KeySpecification, deadline: Deadline)
        throws(BackendError) -> KeyDescription
    {
        try kms.agree(key, with: peer, as: specification, deadline: deadline)
    }

    // MARK: Reading

    /// For doctor.
    package var damagedFiles: [String] {
        _ = try? files.all()
        return files.damaged.withLock { $0.sorted() }
    }

    /// Whether only the directory has this object.
    package static func isLocal(_ key: KeyDescription) -> Bool { key.id.text.hasPrefix("object:") }

    package func listKeys(matching query: KeyQuery, page: PageToken?, deadline: Deadline) throws(BackendError)
        -> KeyPage
    {
        var result = try keys.list(matching: query, page: page, deadline: deadline)
        result.keys = try result.keys.map(overlaid)
        guard result.next == nil else { return result }
        let wanted = query.storedID.map { ("id", Data($0)) } ?? query.label.map { ("label", Data($0.utf8)) }
        for record in try files.all() {
            if let (name, value) = wanted, record.attributes[name] != value,
                record.attributes["public-" + name] != value
            {
                continue
            }
            if let object = Self.local(record) {
                result.keys.append(object)
            } else if wanted != nil, !hasNamedKeys, !result.keys.contains(where: { $0.id.text == record.id }) {
                result.keys +=
                    try BackendError.ignoring(.notFound, .forbidden, .invalid) { () throws(BackendError) in
                        [try describe(KeyID(record.id), deadline: deadline)]
                    } ?? []
            }
        }
        return result
    }

    package func describe(_ key: KeyID, deadline: Deadline) throws(BackendError) -> KeyDescription {
        if let object = try files.record(key).flatMap(Self.local) { return object }
        return try overlaid(kms.describe(key, deadline: deadline))
    }

    package func keys(named name: String, deadline: Deadline) throws(BackendError) -> [KeyDescription] {
        try kms.keys(named: name, deadline: deadline).map(overlaid)
    }

    private func overlaid(_ key: KeyDescription) throws(BackendError) -> KeyDescription {
        guard key.type != .certificate else { return key }
        var key = key
        key.isChangeable = true
        if let record = try files.record(key.id, publicKey: key.publicKey) {
            key.attributes.merge(record.attributes.mapValues(Array.init)) { $1 }
        }
        return key
    }

    private static func local(_ record: ObjectFiles.Record) -> KeyDescription? {
        guard let value = record.value, let type = record.type.flatMap(ObjectType.init) else { return nil }
        var object = local(KeyID(record.id), type, Array(value))
        object.attributes = record.attributes.mapValues(Array.init)
        return object
    }

    private static func local(_ id: KeyID, _ type: ObjectType, _ value: [UInt8]) -> KeyDescription {
        var object = KeyDescription(
            id: id, name: "", type: type, operations: type == .rsa ? [.verify, .encrypt] : [.verify])
        (object.isPublicOnly, object.value, object.publicKey) = (true, value, type == .certificate ? nil : value)
        return object
    }

    // MARK: Writing

    package func outcome(of specification: KeySpecification) throws(BackendError) -> KeyDescription? {
        var bare = specification
        bare.attributes = [:]
        var key = try kms.outcome(of: bare)
        key?.isChangeable = true
        return key
    }

    package func generate(_ specification: KeySpecification, deadline: Deadline) throws(BackendError) -> KeyDescription
    {
        try create(specification, deadline) { bare throws(BackendError) in try kms.generate(bare, deadline: deadline) }
    }

    package func importKey(_ specification: KeySpecification, value: Secret, deadline: Deadline) throws(BackendError)
        -> KeyDescription
    {
        guard !specification.isTransient, specification.type == .certificate || specification.isPublicOnly else {
            return try create(specification, deadline) { bare throws(BackendError) in
                try kms.importKey(bare, value: value, deadline: deadline)
            }
        }
        let (bytes, attributes) = (value.withBytes { Array($0) }, Self.attributes(of: specification))
        // The same command again replaces its object.
        let name = try files.name(for: bytes + (attributes["id"] ?? []) + (attributes["label"] ?? []))
        return try save(Self.local(KeyID("object:" + name), specification.type, bytes), attributes)
    }

    private static func attributes(of specification: KeySpecification) -> [String: [UInt8]] {
        specification.attributes.merging(["label": Array((specification.name ?? "").utf8)]) { given, _ in given }
    }

    private func create(
        _ specification: KeySpecification, _ deadline: Deadline,
        _ make: (KeySpecification) throws(BackendError) -> KeyDescription
    ) throws(BackendError) -> KeyDescription {
        guard !specification.isTransient else { return try make(specification) }
        try files.checkWritable()
        try requireFree(Self.attributes(of: specification)["label"] ?? [], deadline)
        var bare = specification
        bare.attributes = [:]
        // A label can be any text, but a KMS limits its names.
        if (try? kms.administration?.check(bare)) == nil { bare.name = "pkcs11-" + UUID().uuidString.lowercased() }
        let key = try make(bare)
        do {
            return try save(key, Self.attributes(of: specification))
        } catch {
            if (try? kms.delete(key.id, deadline: deadline)) == nil {
                Log.error("the new key \(key.id) stays in the KMS; delete it")
            }
            throw error
        }
    }

    /// With a second key of one label, deleting by that label could destroy the wrong key.
    private func requireFree(_ label: [UInt8], except own: KeyID? = nil, _ deadline: Deadline) throws(BackendError) {
        guard !label.isEmpty, let text = String(validating: label, as: UTF8.self) else { return }
        let found =
            try listKeys(matching: KeyQuery(label: text), page: nil, deadline: deadline).keys
            + ((try? keys(named: text, deadline: deadline)) ?? [])
        guard
            found.contains(where: { $0.label == label && $0.id != own && !$0.isPublicOnly && $0.type != .certificate })
        else { return }
        throw BackendError(.conflict, "another key has the label \"\(text)\"", remedy: "Choose another label.")
    }

    package func update(_ key: KeyID, _ changes: KeyChanges, deadline: Deadline) throws(BackendError) -> KeyDescription
    {
        guard changes.operations == nil else {
            throw BackendError(
                .forbidden, "the module cannot change the operations of this KMS's keys", remedy: "Create another key.")
        }
        var old = try describe(key, deadline: deadline)
        var attributes = changes.attributes ?? old.attributes
        if let name = changes.name { attributes["label"] = Array(name.utf8) }
        if let label = attributes["label"], label != old.label, !Self.isLocal(old) {
            try requireFree(label, except: key, deadline)
        }
        old.attributes = [:]
        return try save(old, attributes)
    }

    /// A label names a key's current version, as a key's name does. The restrictions apply to that too, and an ID stays.
    package func moveLabel(from oldID: KeyID, to newID: KeyID, deadline: Deadline) throws(BackendError) {
        let oldKey = try kms.describe(oldID, deadline: deadline)
        guard var record = try files.record(oldID, publicKey: oldKey.publicKey) else { return }
        let labels = record.attributes.filter { $0.key.hasSuffix("label") }
        let inherited = record.attributes.filter { KeySpecification.isInherited($0.key) }
        guard !inherited.isEmpty else { return }
        _ = try save(kms.describe(newID, deadline: deadline), inherited.mapValues(Array.init))
        record.attributes = record.attributes.filter { labels[$0.key] == nil }
        try files.write(record)
    }

    private func save(_ key: KeyDescription, _ attributes: [String: [UInt8]]) throws(BackendError) -> KeyDescription {
        // A rotation must be able to move the key's own name.
        let stored = attributes.filter { !$0.key.hasSuffix("label") || $0.value != Array(key.name.utf8) }
        var record = ObjectFiles.Record(id: key.id.text, attributes: stored.mapValues { Data($0) })
        if Self.isLocal(key) {
            (record.type, record.value) = (key.type.rawValue, key.value.map { Data($0) })
        } else {
            record.publicKey = key.publicKey.map { Data($0) }
        }
        try files.write(record)
        var key = key
        key.isChangeable = true
        key.attributes.merge(stored) { $1 }
        return key
    }

    package func delete(_ key: KeyID, deadline: Deadline) throws(BackendError) {
        guard key.kind == .stored else { return try kms.delete(key, deadline: deadline) }
        var record = try files.record(key)
        if record == nil { record = try files.record(key, publicKey: kms.describe(key, deadline: deadline).publicKey) }
        if record != nil { try files.checkWritable() }
        if record?.value == nil { try kms.delete(key, deadline: deadline) }
        if let record { try files.remove(record) }
    }
}
