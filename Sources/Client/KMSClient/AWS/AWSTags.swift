internal import KMSBackend
internal import KMSModel
internal import KMSSupport

/// Attributes of PKCS#11 as tags: "pkcs11-" before the name, and bytes that a tag cannot have as `=XX`.
enum AWSTags {
    private static var prefix: String { "pkcs11-" }

    /// In characters.
    private static var longestValue: Int { 256 }

    /// The tag with the setting `key_group`.
    static var groupKey: String { "kms-pkcs11-group" }

    static func name(_ attribute: String) -> String { prefix + attribute }

    static func text(of value: [UInt8]) -> String {
        PercentCoding.encode(value).map { $0 == "%" ? "=" : $0 == "~" ? "=7E" : String($0) }.joined()
    }

    static func isValue(_ text: String) -> Bool {
        (1...longestValue).contains(text.utf8.count)
            && text.allSatisfy { $0.isASCII && ($0.isLetter || $0.isNumber || "-_.=".contains($0)) }
    }

    static func tag(_ key: String, _ value: String) -> JSONText {
        var tag = JSONText()
        tag.add("TagKey", key)
        tag.add("TagValue", value)
        return tag
    }

    static func encode(_ attributes: [String: [UInt8]], doing: String) throws(BackendError) -> [JSONText] {
        var tags: [JSONText] = []
        for (name, value) in attributes.sorted(by: { $0.key < $1.key }) {
            let text = AWSTags.text(of: value)
            guard text.utf8.count <= longestValue else {
                throw BackendError(
                    .invalid,
                    "\(doing): the attribute \"\(name)\" needs \(text.utf8.count) characters, but an AWS tag allows"
                        + " at most \(longestValue)")
            }
            tags.append(tag(AWSTags.name(name), text))
        }
        return tags
    }

    static func decode(_ tags: [AWSTagList.Tag]) -> [String: [UInt8]] {
        var attributes: [String: [UInt8]] = [:]
        for tag in tags where tag.key.hasPrefix(prefix) {
            let coded = String(tag.value.map { $0 == "=" ? "%" : $0 })
            attributes[String(tag.key.dropFirst(prefix.count))] = PercentCoding.decode(coded) ?? Array(tag.value.utf8)
        }
        return attributes
    }
}

extension AWSKMS {
    /// What is kept beside a key. A credential that may not see it goes without.
    func attributes(of id: String, deadline: Deadline) throws(BackendError) -> [String: [UInt8]] {
        do throws(BackendError) {
            return try tags(of: id, deadline: deadline)
        } catch {
            guard error.kind == .forbidden else { throw error }
            Log.info("the tags of \(id) are not used: \(error.message)")
            return [:]
        }
    }

    func tags(of id: String, deadline: Deadline) throws(BackendError) -> [String: [UInt8]] {
        if let written = recent[id]?.attributes { return written }
        let call = AWSCall("ListResourceTags", doing: "read the tags of \(id)", key: id)
        return AWSTags.decode(try self.call(call, as: AWSTagList.self, deadline: deadline) { _ in }.tags)
    }

    /// Writes what differs from `before`. Tags that were not read stay as they are.
    func setTags(
        _ attributes: [String: [UInt8]], before: [String: [UInt8]], of id: String, doing: String, deadline: Deadline
    ) throws(BackendError) {
        let gone = before.keys.filter { attributes[$0] == nil }
        let new = try AWSTags.encode(attributes.filter { before[$0.key] != $0.value }, doing: doing)
        if !new.isEmpty {
            _ = try call(AWSCall("TagResource", doing: doing, key: id), as: AWSNothing.self, deadline: deadline) {
                $0.add("Tags", new)
            }
        }
        if !gone.isEmpty {
            _ = try call(AWSCall("UntagResource", doing: doing, key: id), as: AWSNothing.self, deadline: deadline) {
                $0.add("TagKeys", gone.map(AWSTags.name))
            }
        }
        if attributes != before { recent.note(id) { $0.attributes = attributes } }
    }
}
