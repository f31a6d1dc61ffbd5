internal import FortanixAPI
internal import GRDB
internal import Hummingbird
internal import KMSStore

/// Makes new security objects for every request that asks for one: in the store, or transient.
struct ObjectMaker: Sendable {
    let core: KMSCore

    /// Checks the request and whether the caller may create objects in the group.
    func draft(
        _ request: SobjectRequest, _ source: ObjectDraft.Source, _ principal: Principal
    ) async throws -> ObjectDraft {
        var draft = try ObjectDraft(request, source, principal)
        draft.group = try await group(request.groupID?.lowercased() ?? source.parent?.groupID, principal)
        // Rotation has a permission of its own, which its controller asks for.
        if case .rotated = source { return draft }
        try Policy.checkCreate(principal, in: draft.group)
        return draft
    }

    /// - Parameters:
    ///   - detail: for the audit record, after verb and object.
    ///   - before: other changes in the same transaction, ahead of the new object. Its result ends the audit message.
    ///   - material: makes or reads the key material; it may take seconds.
    func make(
        _ draft: ObjectDraft, _ verb: AuditVerb, _ context: KMSContext, detail: String = "",
        before: @escaping @Sendable (Database, Sobject) throws -> String = { _, _ in "" },
        material: @escaping @Sendable () throws -> KeyMaterial
    ) async throws -> Sobject {
        let material = try await core.keyMaking.perform(for: draft.principal, context, material)
        var object = try draft.object(material)
        guard !draft.isTransient else {
            try await core.pool.read { [core] db in
                try core.admission.check(draft.principal, context, in: db)
                try draft.checkSources(in: db)
            }
            object.transientKey = try core.transientKeys.blob(
                of: object, material.secret, owner: draft.principal.id)
            try await core.audit.record(event(verb, detail, object, draft, context))
            return object
        }
        let kid = newID()
        object.kid = kid
        let sealed = try material.secret.map {
            try core.engine.seal($0, as: .object(kid: kid, type: material.type))
        }
        let record = KeyRecord(kid: kid, object: object, sealedValue: sealed)
        let renamed: String? = try await core.change(by: draft.principal, context) { db in
            try draft.checkSources(in: db)
            guard try GroupStore.find(id: draft.group, account: draft.principal.acctID, in: db) != nil else {
                throw KMSError.noSuchGroup
            }
            var changes = try before(db, record.object)
            let leftover = try KeyStore.freeName(for: record.object, by: draft.principal, in: db)
            if let leftover { changes += ", and renamed the leftover public key to \(leftover.object.quotedLabel)" }
            try KeyStore.insert(record, in: db)
            try KeyStore.checkLabel(ofNew: record.object, in: db)
            try KeyStore.checkID(of: record.object, in: db)
            return (leftover?.kid, event(verb, detail + changes, record.object, draft, context))
        }
        if let renamed { core.keys.forget(renamed) }
        return record.object
    }

    private func event(
        _ verb: AuditVerb, _ detail: String, _ object: Sobject, _ draft: ObjectDraft, _ context: KMSContext
    ) -> AuditEvent {
        let message = verb.message(by: draft.principal, object.quotedLabel, detail: object.objType.rawValue) + detail
        var event = AuditEvent(.cryptoOperation, message, by: draft.principal, context).about(object)
        event.isMaking = true
        event.uses = draft.source.uses.compactMap { key, action in
            let how: AuditVerb? =
                switch action {
                case .deriveKey: .derivedFrom
                case .agreeKey: .agreedWith
                case .unwrapKey: .unwrappedWith
                default: nil
                }
            return how.map { how in
                let message = how.message(by: draft.principal, key.quotedLabel)
                return AuditEvent(.cryptoOperation, message, by: draft.principal, context).about(key)
            }
        }
        return event
    }

    /// The group of a new object: the one asked for, else the app's default, else the only one that there is.
    func group(_ wanted: String?, _ principal: Principal) async throws -> String {
        let groups = try await core.pool.read { db in try GroupStore.ids(account: principal.acctID, in: db) }
            .filter { principal.groups?.contains($0) ?? true }
        if let wanted {
            guard groups.contains(wanted) else {
                throw KMSError.noSuchGroup
            }
            return wanted
        }
        if case .app(let app) = principal, let group = app.defaultGroup { return group }
        guard let only = groups.first else { throw KMSError.badRequest("There is no group yet; create one first") }
        guard groups.count == 1 else {
            throw KMSError.badRequest("Field \"group_id\" is needed: there are several groups and no default")
        }
        return only
    }
}

extension KMSError {
    fileprivate static var noSuchGroup: KMSError { badRequest("Field \"group_id\": there is no such group") }
}
