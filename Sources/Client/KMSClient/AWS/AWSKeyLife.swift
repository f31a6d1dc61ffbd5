internal import FoundationEssentials
package import KMSBackend
internal import KMSModel
package import KMSSupport
internal import KMSTransport

// A key comes, changes and goes. What makes something is not repeated when its fate is unknown.

extension AWSKMS {
    /// CreateKey, and an alias for the label where it can be one.
    package func generate(_ specification: KeySpecification, deadline: Deadline) throws(BackendError) -> KeyDescription
    {
        let doing = "generate a key"
        guard specification.publicExponent ?? 65_537 == 65_537 else {
            throw BackendError(.unsupported, "\(doing): AWS generates RSA keys with the public exponent 65537 only")
        }
        return try create(specification, origin: "AWS_KMS", doing: doing, deadline: deadline) { _, _ in }
    }

    package func outcome(of specification: KeySpecification) throws(BackendError) -> KeyDescription? {
        guard let spec = AWSKeySpec.of(specification) else { return nil }
        do {
            if !showsTags {
                try specification.requireNoAttributes(
                    butLabel: specification.name ?? "", id: "its hash", doing: "create a key")
            }
        } catch var failure {
            failure.remedy = "Set read_tags = true."
            throw failure
        }
        let operations = AWSKMS.operations(AWSKMS.usage(specification.operations, spec))
        return specification.outcome(with: operations, storesAttributes: showsTags)
    }

    /// - Parameter fill: gives a key its material, where AWS does not make it.
    func create(
        _ specification: KeySpecification, origin: String, doing: String, deadline: Deadline,
        _ fill: (String, Deadline) throws(BackendError) -> Void
    ) throws(BackendError) -> KeyDescription {
        guard !specification.isTransient else {
            throw BackendError(
                .unsupported, "\(doing): AWS does not support session keys; set session_keys = \"local\"")
        }
        let spec = try AWSKMS.spec(for: specification, doing: doing)
        var attributes = specification.attributes
        let alias = specification.name.flatMap { AWSKeyName.isAlias($0) ? $0 : nil }
        if alias == nil, attributes["label"] == nil { attributes["label"] = specification.name.map { Array($0.utf8) } }
        var tags = try AWSTags.encode(attributes, doing: doing)
        if let keyGroup { tags.append(AWSTags.tag(AWSTags.groupKey, keyGroup)) }
        var wasFreed = false
        if let alias { wasFreed = try freeAlias(alias, doing: doing, deadline: deadline) }
        let call = AWSCall("CreateKey", doing: doing, isRepeatable: false)
        let id = try self.call(call, as: AWSKeyAnswer.self, deadline: deadline) { body in
            body.add("KeySpec", spec.name)
            body.add("KeyUsage", AWSKMS.usage(specification.operations, spec))
            body.add("Origin", origin)
            body.add("Tags", tags)
        }.metadata.id
        recent.note(id) { $0.attributes = attributes }
        let work = deadline.leavingTimeToUndo
        do throws(BackendError) {
            try fill(id, work)
            if let alias { try setAlias(alias, of: id, wasFreed: wasFreed, doing: doing, deadline: work) }
            let metadata = try waitUntilEnabled(id, alias: alias, doing: doing, deadline: work)
            let key = try description(of: metadata, at: id, called: alias ?? id, readsTags: true, deadline: work)
            var made = labels.assign(aliases: alias.map { [$0] } ?? [], to: key, readsTags: true).first ?? key
            made.attributes = attributes
            return made
        } catch {
            discard(id, doing: doing, deadline: deadline)
            guard error.kind == .notFound else { throw error }
            throw AWSKMS.lateKey(id, doing: doing)
        }
    }

    static func spec(for specification: KeySpecification, doing: String) throws(BackendError) -> AWSKeySpec {
        guard let spec = AWSKeySpec.of(specification) else {
            throw BackendError(
                .unsupported,
                "\(doing): AWS supports RSA keys of 2048, 3072 and 4096 bits, EC keys on P-256, P-384, P-521, secp256k1"
                    + " and Ed25519, ML-DSA, and HMAC keys of 224, 256, 384 and 512 bits")
        }
        return spec
    }

    /// Polls until a search finds the new key, by its alias if it has one.
    private func waitUntilEnabled(
        _ id: String, alias: String?, doing: String, deadline: Deadline
    ) throws(BackendError) -> AWSKeyMetadata {
        var schedule = RetrySchedule()
        while true {
            let found: AWSKeyMetadata? =
                if let alias { try target(ofAlias: alias, deadline: deadline) } else {
                    try metadata(of: id, deadline: deadline)
                }
            if let found, found.id == id, found.isEnabled { return found }
            guard let wait = schedule.wait(isAllowed: true, before: deadline) else {
                throw AWSKMS.lateKey(id, doing: doing)
            }
            Gate.pause(milliseconds: wait)
        }
    }

    private static func lateKey(_ id: String, doing: String) -> BackendError {
        BackendError(
            .timedOut,
            "\(doing): AWS created the key \(id), but it was not usable in time; try again, or raise retry_timeout_millis"
        )
    }

    /// Deletes a key whose creation has failed, and its alias. An unused key would cost money every month.
    private func discard(_ id: String, doing: String, deadline: Deadline) {
        do throws(BackendError) {
            try delete(wholeKey: id, deadline: deadline)
        } catch {
            Log.error(
                "\(doing): the unfinished key \(id) remains in AWS (\(error.message)); delete it: aws kms"
                    + " schedule-key-deletion --key-id \(id)")
        }
        if let alias = recent[id]?.aliases.first { discardAlias(alias, doing: doing, deadline: deadline) }
    }

    /// Removes the new alias of a call that has failed.
    private func discardAlias(_ alias: String, doing: String, deadline: Deadline) {
        do throws(BackendError) {
            try removeAlias(alias, isNew: true, doing: doing, deadline: deadline)
        } catch {
            Log.error(
                "\(doing): the new alias remains in AWS (\(error.message)); delete it: aws kms delete-alias"
                    + " --alias-name alias/\(alias)")
        }
    }

    /// `KeyUsage`: a key of AWS has one. Where a program asks for several, signatures come first.
    private static func usage(_ operations: KeyOperations, _ spec: AWSKeySpec) -> String {
        if spec.type == .hmac { return "GENERATE_VERIFY_MAC" }
        if operations.contains(.sign) || spec.curve == .ed25519 { return "SIGN_VERIFY" }
        if operations.contains(.agreeKey), spec.type == .ec { return "KEY_AGREEMENT" }
        return spec.type == .rsa && operations.contains(.decrypt) ? "ENCRYPT_DECRYPT" : "SIGN_VERIFY"
    }

    // MARK: Changes

    /// A new label is a new alias in the place of the old one; everything else is kept in tags.
    package func update(
        _ key: KeyID, _ changes: KeyChanges, deadline: Deadline
    ) throws(BackendError) -> KeyDescription {
        let doing = "change \(key)"
        let id = AWSKeyName(key).reference
        var present = try describe(key, deadline: deadline)
        if let operations = changes.operations, operations != present.operations {
            throw BackendError(
                .unsupported, "\(doing): the usage of an AWS key cannot be changed after creation")
        }
        let oldAlias = alias(of: key)
        let newAlias = changes.name.flatMap { $0 != present.name && AWSKeyName.isAlias($0) ? $0 : nil }
        var attributes = changes.attributes ?? present.attributes
        if let name = changes.name, !AWSKeyName.isAlias(name) {
            guard oldAlias == nil else {
                throw BackendError(
                    .invalid,
                    "\(doing): the label is an AWS alias, which allows only letters, digits and /_-, not \"\(name)\"")
            }
            attributes["label"] = Array(name.utf8)
        }
        guard oldAlias == nil || attributes["label"] == nil else {
            throw BackendError(.conflict, "\(doing): another key has this alias")
        }
        guard let newAlias else {
            try setTags(attributes, before: present.attributes, of: id, doing: doing, deadline: deadline)
            present.attributes = attributes
            return present
        }
        let work = deadline.leavingTimeToUndo
        let wasFreed = try freeAlias(newAlias, doing: doing, deadline: work)
        try setAlias(newAlias, of: id, wasFreed: wasFreed, doing: doing, deadline: work)
        do throws(BackendError) {
            try setTags(attributes, before: present.attributes, of: id, doing: doing, deadline: work)
            if let oldAlias { try removeAlias(oldAlias, of: id, doing: doing, deadline: work) }
        } catch {
            discardAlias(newAlias, doing: doing, deadline: deadline)
            throw error
        }
        labels.rename(key, to: newAlias)
        present.name = newAlias
        present.attributes = attributes
        return present
    }

    /// The label of the object, if that is an alias.
    private func alias(of key: KeyID) -> String? {
        let name = AWSKeyName(key)
        return (labels[key]?.label ?? name.label).flatMap { $0 != name.id && AWSKeyName.isAlias($0) ? $0 : nil }
    }

    // MARK: The end

    /// ScheduleKeyDeletion. Of a key's second and later aliases only the alias goes.
    package func delete(_ key: KeyID, deadline: Deadline) throws(BackendError) {
        guard !guests.remove(key) else { return }
        let name = AWSKeyName(key)
        if let alias = alias(of: key), try !isMain(alias, of: key, deadline: deadline) {
            return try removeAlias(alias, of: name.reference, doing: "delete \(key)", deadline: deadline)
        }
        // A slot that ignores the tags must still obey this one.
        guard try tags(of: name.reference, deadline: deadline)["destroyable"] != Array("false".utf8) else {
            throw BackendError(
                .forbidden, "delete \(key): the key was created as not destroyable", remedy: "Use `kmsctl key delete`.")
        }
        try delete(wholeKey: name.reference, deadline: deadline)
    }

    /// Whether the object stands for the key itself. A key that was found by name may have an older alias.
    private func isMain(_ alias: String, of key: KeyID, deadline: Deadline) throws(BackendError) -> Bool {
        if labels[key]?.isMain == true { return true }
        let name = AWSKeyName(key)
        guard name.label == nil else { return false }
        let oldest = AWSAlias.names(try aliases(of: name.reference, deadline: deadline))[name.id]?.first
        return oldest == nil || oldest == alias
    }
}

extension Deadline {
    /// An earlier deadline, so that a change that fails can be undone before this one.
    fileprivate var leavingTimeToUndo: Deadline { limited(toMilliseconds: remaining - remaining / 4) }
}
