internal import FoundationEssentials
internal import KMSModel
package import KMSSupport

extension AWSKMS {
    /// The most keys of a page. Each takes up to three requests, and their answers restart the caller's clock.
    private static var pageSize: Int { 100 }

    /// Requests under way at once while keys are listed.
    private static var crewSize: Int { 8 }

    /// ListKeys and ListAliases name keys; what they are, each has to be asked for.
    package func listKeys(
        matching query: KeyQuery, page: PageToken?, deadline: Deadline
    ) throws(BackendError) -> KeyPage {
        if page == nil, let label = query.label, let found = try keys(labelled: label, deadline: deadline) {
            return KeyPage(keys: found, next: nil)
        }
        if page == nil {
            let all = try aliases(of: nil, deadline: deadline)
            aliases.withLock { $0 = all }
        }
        let answer = try call(AWSCall("ListKeys", doing: "list keys"), as: AWSKeyList.self, deadline: deadline) {
            $0.add("Limit", AWSKMS.pageSize)
            if let page { $0.add("Marker", page.text) }
        }
        let known = aliases.withLock { $0 }
        let keys = try Crew.map(answer.keys.map(\.id), threads: AWSKMS.crewSize) { id throws(BackendError) in
            try self.descriptions(of: id, deadline: deadline) { _ in known }
        }
        let next = answer.isTruncated == true ? answer.next.map { PageToken($0) } : nil
        return KeyPage(keys: keys.flatMap(\.self), next: next)
    }

    /// - Returns: nil when no key has this alias or ID; some key may still have the label in its tags.
    private func keys(labelled label: String, deadline: Deadline) throws(BackendError) -> [KeyDescription]? {
        guard AWSKeyName.isAlias(label) else { return nil }
        for id in ["alias/" + label, label]
        where id != label || UUID(uuidString: label) != nil || label.hasPrefix("mrk-") {
            do throws(BackendError) {
                let metadata = try metadata(of: id, deadline: deadline)
                return try descriptions(of: metadata, deadline: deadline) { id throws(BackendError) in
                    try aliases(of: id, deadline: deadline)
                }
            } catch {
                // AWS may not say to everybody whether there is such an alias.
                guard error.kind == .notFound || error.kind == .forbidden else { throw error }
            }
        }
        return nil
    }

    package func describe(_ key: KeyID, deadline: Deadline) throws(BackendError) -> KeyDescription {
        let metadata = try metadata(of: AWSKeyName(key).id, deadline: deadline)
        let found = try descriptions(of: metadata, deadline: deadline) { id throws(BackendError) in
            try aliases(of: id, deadline: deadline)
        }
        guard let description = found.first(where: { $0.id == key }) ?? found.first else {
            throw BackendError(.notFound, "describe \(key): it is not, or no longer, a key that PKCS#11 can use")
        }
        return description
    }

    // MARK: One key

    func metadata(of id: String, deadline: Deadline) throws(BackendError) -> AWSKeyMetadata {
        try call(AWSCall("DescribeKey", doing: "describe \(id)"), as: AWSKeyAnswer.self, deadline: deadline) {
            $0.add("KeyId", id)
        }.metadata
    }

    /// One key of a listing; none where it may not be seen, or has gone meanwhile.
    private func descriptions(
        of id: String, deadline: Deadline, _ aliases: (String) throws(BackendError) -> [AWSAlias]
    ) throws(BackendError) -> [KeyDescription] {
        do throws(BackendError) {
            return try descriptions(of: try metadata(of: id, deadline: deadline), deadline: deadline, aliases)
        } catch {
            guard error.kind == .forbidden || error.kind == .notFound else { throw error }
            Log.info("key \(id) is left out: \(error.message)")
            return []
        }
    }

    /// A key once for each of its aliases: each is a label by which somebody may look for it.
    func descriptions(
        of metadata: AWSKeyMetadata, deadline: Deadline, _ aliases: (String) throws(BackendError) -> [AWSAlias]
    ) throws(BackendError) -> [KeyDescription] {
        guard let spec = metadata.spec.flatMap(AWSKeySpec.init(rawValue:)),
            metadata.state == "Enabled" || metadata.state == "Disabled"
        else { return [] }
        let id = metadata.id
        specs.withLock { $0[id] = spec }
        var description = KeyDescription(
            id: KeyID(id), name: id, type: spec.type, operations: AWSKMS.operations(metadata.usage))
        description.bits = spec.bits
        description.curve = spec.curve
        description.isEnabled = metadata.state == "Enabled"
        description.isLocal = metadata.origin == "AWS_KMS"
        if spec.type != .hmac {
            let answer = try call(
                AWSCall("GetPublicKey", doing: "get the public key of \(id)"), as: AWSPublicKey.self, deadline: deadline
            ) { $0.add("KeyId", id) }
            description.publicKey = Array(answer.der)
        }
        description.attributes = try attributes(of: id, deadline: deadline)
        // The oldest alias is the key's name, so that another one changes nothing for those who use it.
        let names = try aliases(id).filter { $0.key == id }
            .sorted { ($0.date ?? 0, $0.fullName) < ($1.date ?? 0, $1.fullName) }.map(\.name)
        guard let first = names.first else { return [description] }
        description.name = first
        description.attributes["label"] = nil
        return [description]
            + names.dropFirst().map { alias in
                var other = description
                other.id = AWSKeyName(id, alias: alias).key
                other.name = alias
                return other
            }
    }

    /// - Parameter key: nil: of all keys.
    func aliases(of key: String?, deadline: Deadline) throws(BackendError) -> [AWSAlias] {
        var found: [AWSAlias] = []
        var page: PageToken?
        repeat {
            let answer = try aliases(of: key, page: page, deadline: deadline)
            found += answer.aliases
            page = answer.next
        } while page != nil
        return found
    }

    /// One page of ListAliases, which has at most 100.
    func aliases(
        of key: String?, page: PageToken?, deadline: Deadline
    ) throws(BackendError) -> (aliases: [AWSAlias], next: PageToken?) {
        let answer = try call(AWSCall("ListAliases", doing: "list aliases"), as: AWSAliasList.self, deadline: deadline)
        {
            $0.add("Limit", 100)
            if let key { $0.add("KeyId", key) }
            if let page { $0.add("Marker", page.text) }
        }
        return (answer.aliases, answer.isTruncated == true ? answer.next.map { PageToken($0) } : nil)
    }

    /// `KeyUsage` is one for each key.
    private static func operations(_ usage: String?) -> KeyOperations {
        switch usage {
        case "SIGN_VERIFY": [.sign, .verify]
        case "ENCRYPT_DECRYPT": [.encrypt, .decrypt]
        case "GENERATE_VERIFY_MAC": [.macGenerate, .macVerify]
        case "KEY_AGREEMENT": [.agreeKey]
        default: []
        }
    }
}
