// SPDX-License-Identifier: Apache-2.0
internal import KMSBackend
internal import KMSModel
internal import KMSSupport
internal import KMSTransport

/// PKCS#11 attributes as tags of a key version: "pkcs11-" before the name, and the value percent-encoded.
enum AzureTags {
    static var prefix: String { "pkcs11-" }

    /// The list of keys has only the tags of each newest version. This one says that an older version has an ID or label.
    static var historyMarker: String { "kms-pkcs11-older-ids" }

    /// Whether a program has given a version an ID or a label.
    static func identify(_ tags: [String: String]?) -> Bool {
        tags?[prefix + "id"] != nil || tags?[prefix + "label"] != nil
    }

    /// The tags of the version that follows one with `old`. An ID stays with its own key pair.
    static func tags(after old: [String: String]?) throws(BackendError) -> [String: String] {
        var next: [String: String] = try tags(
            for: attributes(in: old).filter { KeySpecification.isInherited($0.key) }, keeping: old)
        if identify(old) { next[historyMarker] = "true" }
        return next
    }

    static func attributes(in tags: [String: String]?) -> [String: [UInt8]] {
        var attributes: [String: [UInt8]] = [:]
        for (name, value) in tags ?? [:] where name.hasPrefix(prefix) {
            attributes[String(name.dropFirst(prefix.count))] = PercentCoding.decode(value) ?? Array(value.utf8)
        }
        return attributes
    }

    /// Replaces our tags among `old`.
    static func tags(for attributes: [String: [UInt8]], keeping old: [String: String]? = nil) throws(BackendError)
        -> [String: String]
    {
        var tags = (old ?? [:]).filter { !$0.key.hasPrefix(prefix) }
        for (name, value) in attributes where !KeySpecification.isBlank(name, value) {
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

    func names(taggedFor query: KeyQuery, deadline: Deadline) throws(BackendError) -> [String] {
        let (name, value) = query.storedID.map { ("id", $0) } ?? ("label", Array((query.label ?? "").utf8))
        func matches(_ item: AzureList.Item) -> Bool { AzureTags.attributes(in: item.tags)[name] == value }
        var names: [String] = []
        for item in try listAll("keys", deadline) {
            guard let key = KeyVersion(azureID: item.kid)?.name else { continue }
            var versions: [AzureList.Item] = [item]
            if !matches(item), item.tags?[AzureTags.historyMarker] != nil {
                versions =
                    try BackendError.ignoring(.notFound, .forbidden) { () throws(BackendError) in
                        try listAll("keys/\(key)/versions", deadline)
                    } ?? []
            }
            if versions.contains(where: matches) { names.append(key) }
        }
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
        let tags: [String: String] = try AzureTags.tags(for: attributes, keeping: old)
        if AzureTags.identify(tags) { try markHistory(above: id(of: key), deadline) }
        let changed = try description(of: setTags(tags, of: id(of: key), deadline))
        return labelled([changed]).first ?? changed
    }

    /// The label has moved to a newer version.
    func removeLabels(of old: AzureKey, _ deadline: Deadline) throws(BackendError) {
        let rest = (old.tags ?? [:]).filter { !($0.key.hasPrefix(AzureTags.prefix) && $0.key.hasSuffix("label")) }
        guard rest != old.tags ?? [:], let version = KeyVersion(azureID: old.key.kid) else { return }
        _ = try setTags(rest, of: version, deadline)
    }

    /// Keeps a version findable by its tags if it is not the newest.
    private func markHistory(above version: KeyVersion, _ deadline: Deadline) throws(BackendError) {
        let newest: AzureKey = try key(version.name, deadline)
        var tags: [String: String] = newest.tags ?? [:]
        guard let id = KeyVersion(azureID: newest.key.kid), id != version, newest.managed != true,
            tags.updateValue("true", forKey: AzureTags.historyMarker) == nil
        else { return }
        _ = try setTags(tags, of: id, deadline)
    }

    private func setTags(_ tags: [String: String], of version: KeyVersion, _ deadline: Deadline) throws(BackendError)
        -> AzureKey
    {
        var body: JSONText = JSONText()
        body.add("tags", raw: try WireJSON.encode(tags))
        let call = KMSCall(method: .patch, path: Self.path("keys/\(version.text)"), doing: "update \(version.text)")
        return try session.call(call, fields: body, deadline: deadline)
    }
}
