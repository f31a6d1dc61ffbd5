// SPDX-License-Identifier: Apache-2.0
internal import KMSBackend
internal import KMSModel
internal import KMSSupport
internal import KMSTransport

/// PKCS#11 attributes as tags of a key version: "pkcs11-" before the name, and the value percent-encoded.
enum AzureTags {
    static var prefix: String { "pkcs11-" }

    static func attributes(in tags: [String: String]?) -> [String: [UInt8]] {
        var attributes: [String: [UInt8]] = [:]
        for (name, value) in tags ?? [:] where name.hasPrefix(prefix) {
            attributes[String(name.dropFirst(prefix.count))] = PercentCoding.decode(value) ?? Array(value.utf8)
        }
        return attributes
    }

    /// Replaces our tags among `old`. A key has at most 15 tags, so the flags that programs set are not stored.
    static func tags(for attributes: [String: [UInt8]], keeping old: [String: String]? = nil) throws(BackendError)
        -> [String: String]
    {
        var tags = (old ?? [:]).filter { !$0.key.hasPrefix(prefix) }
        for (name, value) in attributes
        where !value.isEmpty
            && (KeySpecification.isMeaningful(name) || ["public-hidden", "public-implied"].contains(name))
        {
            tags[prefix + name] = PercentCoding.encode(value)
        }
        guard tags.count <= 15, tags.values.allSatisfy({ $0.count <= 256 }) else {
            throw BackendError(
                .invalid, "the key's attributes exceed Azure's 15 tags of 256 characters",
                remedy: KeySpecification.storageRemedy)
        }
        return tags
    }
}

extension AzureKeyVault {
    var storesAttributes: Bool { true }

    /// The list of keys has the tags of each newest version.
    func names(taggedFor query: KeyQuery, deadline: Deadline) throws(BackendError) -> [String] {
        let (name, value) = query.storedID.map { ("id", $0) } ?? ("label", Array((query.label ?? "").utf8))
        var (names, page): ([String], PageToken?) = ([], nil)
        repeat {
            let response = try list("keys", page: page, deadline)
            names += response.items.filter { AzureTags.attributes(in: $0.tags)[name] == value }.compactMap {
                KeyVersion(azureID: $0.kid)?.name
            }
            page = response.next
        } while page != nil
        return names
    }

    func update(_ key: KeyID, _ changes: KeyChanges, deadline: Deadline) throws(BackendError) -> KeyDescription {
        guard changes.operations == nil else {
            throw BackendError(
                .forbidden, "the module does not change an Azure key's operations",
                remedy: "Use az keyvault key set-attributes --ops.")
        }
        let old = try self.key(id(of: key).text, deadline).tags
        var attributes = changes.attributes ?? AzureTags.attributes(in: old)
        if let name = changes.name { attributes["label"] = Array(name.utf8) }
        if attributes["id"] == Array(key.text.utf8) { attributes["id"] = nil }
        var body = JSONText()
        body.add("tags", raw: try WireJSON.encode(AzureTags.tags(for: attributes, keeping: old)))
        let call = KMSCall(method: .patch, path: Self.path("keys/\(key.text)"), doing: "update \(key)")
        let changed = try description(of: session.call(call, fields: body, deadline: deadline))
        return labelled([changed]).first ?? changed
    }
}
