// SPDX-License-Identifier: Apache-2.0
internal import FortanixAPI
internal import GRDB
internal import Hummingbird
internal import KMSStore

/// Deletes and restores objects and their key material. `DeletionWatch` erases them, unless a request has `now=true`.
///
/// The path differs from DSM's `schedule_deletion`, which is for keys in AWS KMS and takes another body.
struct DeletionController {
    let core: KMSCore

    private struct Schedule: Decodable {
        var delay: Int64?

        enum CodingKeys: String, CodingKey { case delay = "delay_seconds" }
    }

    func addRoutes(to routes: RouteTable) {
        routes.on(.delete, "/crypto/v1/keys/:kid") { request, context, principal in
            _ = try await delete(.deleted, now: Query(request).flag("now"), context, principal) { object in
                try Policy.check(principal, may: .delete, object)
                object.delete(after: ScheduledDeletion.defaultDelay)
            }
            return .noContent
        }
        routes.on(.post, "/crypto/v1/keys/:kid/scheduled_deletion") { request, context, principal in
            let delay = try await request.jsonIfAny(Schedule.self).delay ?? ScheduledDeletion.defaultDelay
            guard ScheduledDeletion.delays.contains(delay) else {
                throw KMSError.badRequest("Field \"delay_seconds\" must be between 1 second and 365 days")
            }
            let deleted = try await delete(.scheduledDeletion, now: false, context, principal) { object in
                try Policy.check(principal, may: .delete, object)
                object.delete(after: delay)
            }
            return try .json(deleted)
        }
        routes.on(.post, "/crypto/v1/keys/:kid/destroy") { request, context, principal in
            let now = try Query(request).flag("now")
            _ = try await delete(.destroyed, now: now, context, principal) { object in
                try Policy.check(principal, may: .destroy, object)
                guard (now ? object.restored : object).state != .destroyed else { throw KMSError.noMaterial }
                object.destroy()
            }
            return .noContent
        }
        routes.on(.delete, "/crypto/v1/keys/:kid/private") { request, context, principal in
            let now = try Query(request).flag("now")
            _ = try await delete(.deletedPrivateKey, now: now, context, principal) { object in
                try Policy.check(principal, may: .deletePrivate, object)
                guard object.objType.isAsymmetric, !(now ? object.restored : object).publicOnly,
                    object.state != .destroyed
                else {
                    throw KMSError.badRequest("The object has no private key")
                }
                object.deletePrivateKey()
            }
            return .noContent
        }
        routes.on(.delete, "/crypto/v1/keys/:kid/scheduled_deletion") { request, context, principal in
            let name = try Query(request).text("name").map { name throws(KMSError) in try FieldRules.name(name) }
            return try .json(try await restore(as: name, context, principal))
        }
    }

    /// - Parameter change: checks the permission, and marks what is deleted.
    private func delete(
        _ verb: AuditVerb, now: Bool, _ context: KMSContext, _ principal: Principal,
        _ change: @escaping @Sendable (inout Sobject) throws -> Void
    ) async throws -> Sobject {
        try await run(verb, detail: now ? "permanently" : nil, orDeleted: now && verb == .deleted, context, principal) {
            record, db in
            try change(&record.object)
            try KeyStore.update(record, in: db)
            guard !now else {
                record.object.scheduledDeletion = nil
                return try KeyStore.erase(record.kid, in: db)
            }
            return record.object.isDeleted ? try VersionLinks.bypass(record.kid, in: db) : []
        }
    }

    private func restore(as name: String?, _ context: KMSContext, _ principal: Principal) async throws -> Sobject {
        try await run(.cancelledDeletion, orDeleted: true, context, principal) { record, db in
            try Policy.check(principal, may: .delete, record.object)
            guard record.object.scheduledDeletion != nil else {
                throw KMSError.conflict("The object is not scheduled for deletion")
            }
            if let name {
                try Policy.check(principal, may: .updateProfile, record.object)
                record.object.name = name
            }
            let owner = try KeyStore.find(name: record.object.name ?? "", account: principal.acctID, in: db)
            guard owner == nil || owner?.kid == record.kid else {
                throw KMSError.conflict(
                    "Another object has this name now; rename or delete that one, or use `kmsctl key restore --as NAME`"
                )
            }
            let wasDeleted = record.object.isDeleted
            record.object = record.object.restored.settled
            try separate(&record.object, isRenamed: name != nil, in: db)
            try KeyStore.update(record, in: db)
            guard wasDeleted else { return [] }
            let neighbors = try VersionLinks.reinsert(record.kid, in: db)
            record = try KeyStore.find(kid: record.kid, account: principal.acctID, in: db) ?? record
            return neighbors
        }
    }

    /// Keeps a restored key from sharing the PKCS#11 names of its replacement. A new name is its label too.
    private func separate(_ object: inout Sobject, isRenamed: Bool, in db: Database) throws {
        if isRenamed {
            for key in [PKCS11Metadata.label, PKCS11Metadata.publicLabel] { object.customMetadata?[key] = nil }
        }
        guard let rival = try KeyStore.rival(forIDOf: object, in: db) else { return }
        guard isRenamed else {
            throw KMSError.conflict(
                "\(KeyStore.title(of: rival, beside: object)) has this key's CKA_ID now; delete that one, or use "
                    + "`kmsctl key restore --as NAME`, which restores the key without that ID")
        }
        object.customMetadata = object.metadataWithoutID
        // The ID that follows from its public key can be taken too.
        guard try KeyStore.rival(forIDOf: object, in: db) != nil else { return }
        object.customMetadata = (object.customMetadata ?? [:]).merging([PKCS11Metadata.id: object.kid ?? ""]) { $1 }
    }

    /// Stores a change and its audit record in one transaction.
    ///
    /// - Parameter body: returns the IDs of the other objects that it has changed.
    private func run(
        _ verb: AuditVerb, detail: String? = nil, orDeleted: Bool, _ context: KMSContext, _ principal: Principal,
        _ body: @escaping @Sendable (inout KeyRecord, Database) throws -> [String]
    ) async throws -> Sobject {
        let kid = context.kid
        let (object, others): (Sobject, [String]) = try await core.change(by: principal, context) { db in
            guard var record = try KeyStore.find(kid: kid, account: principal.acctID, orDeleted: orDeleted, in: db)
            else { throw KMSError.noSuchObject }
            let snapshot = try AuditSnapshot(record.object)
            let others = try body(&record, db)
            let changes = verb == .deleted ? "" : try AuditSnapshot(record.object).changes(since: snapshot)
            let message = verb.message(by: principal, record.object.quotedLabel, detail: detail) + changes
            return (
                (record.object, others),
                AuditEvent(.administrative, message, by: principal, context).about(record.object)
            )
        }
        for id in [kid] + others { core.keys.forget(id) }
        return object
    }
}
