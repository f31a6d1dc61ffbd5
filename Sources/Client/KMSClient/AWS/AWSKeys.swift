internal import FoundationEssentials
package import KMSBackend
internal import KMSModel
package import KMSSupport

extension AWSKMS {
    /// The most keys of a page. Each takes up to three requests, and their answers restart the caller's clock.
    private static var pageSize: Int { 100 }

    /// Requests under way at once while keys are listed.
    private static var crewSize: Int { 8 }

    /// A listing warns when the policy has denied this many keys.
    private static var manyDenials: Int { 20 }

    /// The state of the latest listing.
    struct Listing: Sendable {
        /// The aliases of each key ID when the listing began.
        var aliases: [String: [String]] = [:]
        var denials = 0
        var hasWarned = false
    }

    package func listKeys(
        matching query: KeyQuery, page: PageToken?, deadline: Deadline
    ) throws(BackendError) -> KeyPage {
        guard page == nil, let label = query.label else { return try list(page: page, deadline: deadline) }
        return try search(label: label, deadline: deadline)
    }

    /// ListKeys and ListAliases name keys; what they are, each has to be asked for.
    func list(page: PageToken?, deadline: Deadline) throws(BackendError) -> KeyPage {
        if page == nil {
            let all = AWSAlias.names(try aliases(of: nil, deadline: deadline))
            listing.withLock { $0 = Listing(aliases: all, hasWarned: $0.hasWarned) }
        }
        let answer = try call(AWSCall("ListKeys", doing: "list keys"), as: AWSKeyList.self, deadline: deadline) {
            $0.add("Limit", AWSKMS.pageSize)
            if let page { $0.add("Marker", page.text) }
        }
        let names = listing.withLock { $0.aliases }
        // Only AWS's services can use AWS managed keys.
        let ids = answer.keys.map(\.id).filter { id in !(names[id] ?? []).contains { $0.hasPrefix("aws/") } }
        let keys = try Crew.map(ids, threads: AWSKMS.crewSize) { id throws(BackendError) in
            try self.descriptions(of: id, aliases: names[id] ?? [], deadline: deadline)
        }
        let next = try PageToken.next(answer.isTruncated == true ? answer.next : nil, after: page)
        return KeyPage(keys: keys.flatMap(\.self), next: next)
    }

    /// The objects of one key of a listing; none if the key is denied or gone.
    private func descriptions(
        of id: String, aliases: [String], deadline: Deadline
    ) throws(BackendError) -> [KeyDescription] {
        let readsTags = self.readsTags ?? true
        do throws(BackendError) {
            let key = try description(
                of: try metadata(of: id, deadline: deadline), at: id, called: aliases.first ?? id, readsTags: readsTags,
                deadline: deadline)
            return labels.assign(aliases: aliases, to: key, readsTags: readsTags)
        } catch {
            guard error.kind == .forbidden || error.kind == .notFound else { throw error }
            // Nearly every account has symmetric keys for other services.
            if case .unsupportedType(let type) = error.cause, type != "SYMMETRIC_DEFAULT" {
                return [KeyDescription(id: KeyID(id), name: aliases.first ?? id, unsupportedType: type)]
            }
            Log.info("key \(id) is skipped: \(error.message)")
            if error.kind == .forbidden { noteDenial() }
            return []
        }
    }

    private func noteDenial() {
        let isDue = listing.withLock { listing -> Bool in
            listing.denials += 1
            guard listing.denials >= AWSKMS.manyDenials, !listing.hasWarned else { return false }
            listing.hasWarned = true
            return true
        }
        guard isDue else { return }
        Log.warning(
            "a listing describes every key of the AWS account, and the policy denies \(AWSKMS.manyDenials) or more of them."
                + " CloudTrail records each denied request. Add the slot's keys to the `keys` setting to avoid this"
        )
    }

    package func lists(label: String) -> Bool { !label.hasPrefix("arn:") }

    package func canNarrow(to query: KeyQuery) -> Bool { query.label != nil }

    package func identity(of key: KeyID) -> KeyID { KeyID(AWSKeyName(key).id, key.kind) }

    /// The object keeps the label by which it was found, even if the alias has moved to another key.
    package func describe(_ key: KeyID, deadline: Deadline) throws(BackendError) -> KeyDescription {
        let name = AWSKeyName(key)
        let entry = labels[key]
        let label = entry?.label ?? name.label
        return try description(
            of: try metadata(of: name.reference, deadline: deadline), at: name.reference,
            called: label ?? name.reference, readsTags: entry?.readsTags ?? readsTags ?? true, deadline: deadline
        ).labelled(label, id: key)
    }

    // MARK: One key

    func metadata(of id: String, deadline: Deadline) throws(BackendError) -> AWSKeyMetadata {
        let call = AWSCall("DescribeKey", doing: "describe \(id)", key: id)
        return try self.call(call, as: AWSKeyAnswer.self, deadline: deadline) { _ in }.metadata
    }

    /// The key with its public key and tags, but without a label.
    ///
    /// - Parameter name: for messages.
    /// - Throws: `notFound`, with the cause and the remedy, if PKCS#11 cannot use the key.
    func description(
        of metadata: AWSKeyMetadata, at reference: String, called name: String, readsTags: Bool, deadline: Deadline
    ) throws(BackendError) -> KeyDescription {
        guard let spec = metadata.spec.flatMap(AWSKeySpec.named) else {
            throw BackendError(key: name, unsupportedType: metadata.spec ?? "none")
        }
        guard metadata.isEnabled || metadata.isDisabled else { throw metadata.stateError(name) }
        specs.withLock { $0[reference] = spec }
        var description = KeyDescription(
            id: KeyID(reference), name: reference, type: spec.type, operations: AWSKMS.operations(metadata.usage))
        description.bits = spec.bits
        description.curve = spec.curve
        description.isEnabled = metadata.isEnabled
        description.isLocal = metadata.origin == "AWS_KMS"
        description.isChangeable = readsTags
        description.endSeconds = metadata.validTo.flatMap { UInt32(exactly: $0.rounded()) }.map(Int64.init)
        if spec.type != .hmac {
            let call = AWSCall("GetPublicKey", doing: "get the public key of \(name)", key: reference)
            do throws(BackendError) {
                description.publicKey = Array(
                    try self.call(call, as: AWSPublicKey.self, deadline: deadline) { _ in }.der)
            } catch {
                // AWS documents DisabledException here, but has also been seen to return the public key.
                throw error.kind == .forbidden && metadata.isDisabled ? metadata.stateError(name) : error
            }
        }
        if readsTags { description.attributes = try attributes(of: reference, deadline: deadline) }
        return description
    }

    /// `KeyUsage` is one for each key.
    static func operations(_ usage: String?) -> KeyOperations {
        switch usage {
        case "SIGN_VERIFY": [.sign, .verify]
        case "ENCRYPT_DECRYPT": [.encrypt, .decrypt]
        case "GENERATE_VERIFY_MAC": [.macGenerate, .macVerify]
        case "KEY_AGREEMENT": [.agreeKey]
        default: []
        }
    }
}
