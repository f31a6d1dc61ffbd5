// SPDX-License-Identifier: Apache-2.0
internal import KMSBackend
internal import KMSModel
internal import KMSSupport

extension AWSKMS {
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
        of key: String?, page: PageToken?, size: Int? = nil, deadline: Deadline
    ) throws(BackendError) -> (aliases: [AWSAlias], next: PageToken?) {
        let call = AWSCall("ListAliases", doing: "list aliases", key: key)
        let answer = try self.call(call, as: AWSAliasList.self, deadline: deadline) {
            $0.add("Limit", size ?? 100)
            if let page { $0.add("Marker", page.text) }
        }
        return (answer.aliases, try PageToken.next(answer.isTruncated == true ? answer.next : nil, after: page))
    }

    /// The key that has the alias now; nil if there is no such alias.
    func target(ofAlias alias: String, deadline: Deadline) throws(BackendError) -> AWSKeyMetadata? {
        try metadata(for: AWSKeyQuery(entry: "alias/" + alias, region: region), deadline: deadline)
    }

    /// Takes the alias from a key that is pending deletion.
    ///
    /// - Returns: whether the alias was removed.
    /// - Throws: `conflict` if another key has the alias.
    func freeAlias(_ alias: String, doing: String, deadline: Deadline) throws(BackendError) -> Bool {
        guard let owner = try target(ofAlias: alias, deadline: deadline) else { return false }
        guard owner.state == "PendingDeletion" || recent[owner.id]?.isDeleted == true else {
            throw BackendError(.conflict, "\(doing): another key has the alias \"\(alias)\"")
        }
        try removeAlias(alias, doing: doing, deadline: deadline)
        return true
    }

    /// - Parameter wasFreed: the alias has just been removed, and AWS may still report that it exists.
    func setAlias(
        _ alias: String, of reference: String, wasFreed: Bool, doing: String, deadline: Deadline
    ) throws(BackendError) {
        var call = AWSCall("CreateAlias", doing: doing, isRepeatable: false)
        call.retriedErrors = recent.staleErrors(of: reference)
        if wasFreed { call.retriedErrors.append("AlreadyExistsException") }
        _ = try self.call(call, as: AWSNothing.self, deadline: deadline) { body in
            body.add("AliasName", "alias/" + alias)
            body.add("TargetKeyId", reference)
        }
        recent.note(reference) { $0.aliases.append(alias) }
    }

    /// - Parameter isNew: the alias has just been created, and AWS may not know it yet.
    func removeAlias(_ alias: String, isNew: Bool = false, doing: String, deadline: Deadline) throws(BackendError) {
        var call = AWSCall("DeleteAlias", doing: doing, isRepeatable: false)
        if isNew { call.retriedErrors = ["NotFoundException"] }
        _ = try self.call(call, as: AWSNothing.self, deadline: deadline) { $0.add("AliasName", "alias/" + alias) }
    }

    /// Removes the alias, unless it has moved to another key since the key was found.
    func removeAlias(_ alias: String, of reference: String, doing: String, deadline: Deadline) throws(BackendError) {
        let owner = try target(ofAlias: alias, deadline: deadline)
        let isNew = recent[reference]?.aliases.contains(alias) == true
        guard owner.map({ $0.id == AWSKeyName(reference).id }) ?? isNew else { return }
        try removeAlias(alias, isNew: isNew, doing: doing, deadline: deadline)
    }
}

extension AWSAlias {
    /// The aliases of each key ID, the oldest first.
    static func names(_ aliases: [AWSAlias]) -> [String: [String]] {
        var names: [String: [String]] = [:]
        for alias in aliases.sorted(by: { ($0.date ?? 0, $0.fullName) < ($1.date ?? 0, $1.fullName) }) {
            if let key = alias.key { names[key, default: []].append(alias.name) }
        }
        return names
    }
}
