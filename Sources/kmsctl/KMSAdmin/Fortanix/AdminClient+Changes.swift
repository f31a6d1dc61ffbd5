// SPDX-License-Identifier: Apache-2.0
import CommandSupport
import FortanixAPI
import KMSBackend
import KMSModel
import KMSTransport

/// In kmsd and Fortanix DSM, each version of a key is an object with its own state.
extension AdminClient {
    package func plans(for change: KeyChange, keys names: [String], allVersions: Bool) throws -> [KeyChangePlan] {
        let includesDeleted: Bool = try change.appliesToDeletedKeys && isKmsd()
        let keys: [Sobject] = try names.map { includesDeleted ? try subject(of: change, named: $0) : try key($0) }
        for (name, key) in zip(names, keys) where name == key.name && !key.isDeleted {
            guard let holder = try keyHidden(by: key) else { continue }
            throw CommandFailure(
                .input,
                "\"\(name)\" names a certificate or public key, and is also the label of the key \"\(holder.name ?? "")\"",
                remedy: "Specify that key's name, or the first object's ID: \(key.keyID.text).")
        }
        var lineage = KeyLineage(keys)
        var isListed = false
        do {
            lineage = try self.lineage(of: keys.filter { allVersions || $0.isSecret }, includesDeleted: includesDeleted)
            isListed = true
        } catch let failure as CommandFailure where !allVersions {
            // The key itself must still be stopped.
            Output.note("other versions and copies were not checked: \(failure.message)")
        }
        var selected: Set<String?> = []
        var selections: [(key: Sobject, targets: [Sobject])] = []
        for key in keys where !selected.contains(key.kid) {
            let altered = allVersions ? lineage.versions(of: key).filter(change.alters) : []
            // The named key is last, so that an interrupted deletion can be repeated.
            let ordered = altered.filter { $0.kid != key.kid } + altered.filter { $0.kid == key.kid }
            selections.append((key, (ordered.isEmpty ? [key] : ordered).filter { selected.insert($0.kid).inserted }))
        }
        return selections.map { key, targets in
            KeyChangePlan(
                targets: targets.map { KeyTarget(lineage.withLastUse($0), for: change) },
                remaining: relatives(of: key, in: lineage, isListed: isListed, missedBy: change)
                    .filter { selected.insert($0.kid).inserted })
        }
    }

    /// The private key that PKCS#11 programs find by the name of this certificate or public key.
    package func keyHidden(by object: Sobject) throws -> Sobject? {
        guard object.objType == .certificate || object.publicOnly, let name = object.name else { return nil }
        let labels = [name, PercentCoding.encode(name.utf8)]
        return try all(where: [("pkcs11_label", name)]).first {
            $0.isPrivateOrSecretKey && $0.customMetadata?[PKCS11Metadata.label].map(labels.contains) == true
        }
    }

    /// For a restore, a name first means a deleted object. Otherwise it first means the object that has it now.
    private func subject(of change: KeyChange, named name: String) throws -> Sobject {
        if change == .delete, let present = try existing(name) { return present }
        var deleted: [Sobject] = try deletedObjects(where: [("name", name)])
        if deleted.isEmpty {
            // A new key pair takes the name of a deleted private key, which keeps it as its label.
            let label = change == .delete ? nil : PercentCoding.encode(name.utf8)
            deleted = try deletedObjects().filter {
                $0.kid == name.lowercased() || label != nil && $0.customMetadata?[PKCS11Metadata.label] == label
            }
        }
        if deleted.isEmpty, change != .delete, try existing(name) == nil {
            throw CommandFailure(
                .notFound, "there is no object \"\(name)\", and kmsd keeps no deleted one of that name",
                remedy: "See `kmsctl key list --deleted`. If the key was erased, a backup may still have it:"
                    + " see \"Fetch one erased key\" in backup.md.")
        }
        guard deleted.count > 1 else { return try deleted.first ?? key(name) }
        let choices: [String] = deleted.map { "\($0.keyID.text) (created at \($0.createdAt?.rfc3339 ?? "-"))" }
        throw CommandFailure(
            .input, "\(deleted.count) deleted objects are named \"\(name)\": \(Output.firstFew(choices))",
            remedy: "Specify the ID instead. `kmsctl key list --deleted` shows them all.")
    }

    /// What kmsd can restore: deleted objects, and those whose key material is deleted.
    package func deletedObjects(where filter: [(String, String)] = []) throws -> [Sobject] {
        try all(where: filter + [("filter", #"{"pending_deletion":true}"#), ("show_destroyed", "true")])
    }

    package func recovery(ofKey name: String) throws -> KeyRecovery { try isKmsd() ? .scheduledDeletion : .impossible }

    /// Deletes an object for ever.
    func erase(_ kid: String, doing: String) throws {
        try send(.delete, path(ofKey: kid) + (isKmsd() ? "?now=true" : ""), doing: doing)
    }

    private func relatives(
        of key: Sobject, in lineage: KeyLineage, isListed: Bool, missedBy change: KeyChange
    ) -> [RemainingKey] {
        func missed(_ keys: [Sobject], _ relation: RemainingKey.Relation) -> [RemainingKey] {
            keys.filter(change.misses).map {
                RemainingKey(kid: $0.keyID.text, name: $0.name, relation: relation, enabled: $0.enabled)
            }
        }
        let versions = lineage.versions(of: key)
        let possible = lineage.possibleVersions(besides: versions)
        let found = missed(versions, .version) + missed(possible, .possibleVersion)
        guard change.stopsKey, key.isSecret else { return found }
        let copies = lineage.copies(of: versions)
        var unknown = lineage.missing(near: versions + possible + copies)
        if !unknown.isEmpty, isListed, ownRole == .administrator { unknown = [] }
        return found + missed(copies, .copy) + unknown.map { RemainingKey(kid: $0, relation: .unknown) }
    }

    package func apply(_ change: KeyChange, to key: KeyTarget) throws -> Sobject? {
        let (path, name) = (path(ofKey: key.id), "\"\(key.name)\"")
        switch change {
        case .disable, .enable:
            let doing = "\(change == .enable ? "enabling" : "disabling") \(name)"
            return try send(.patch, path, body: ["enabled": change == .enable], doing: doing, as: Sobject.self)
        case .revoke(let isCompromised):
            let code = isCompromised ? "KeyCompromise" : "CessationOfOperation"
            try send(.post, path + "/revoke", body: ["code": code], doing: "revoking \(name)")
            return try info(SobjectDescriptor(kid: key.id))
        case .delete:
            try erase(key.id, doing: "deleting key \(name)")
            return nil
        case .softDelete:
            throw CommandFailure(.refused, "this KMS does not support the change", remedy: "Use `kmsctl key disable`.")
        case .scheduleDeletion(let seconds):
            return try send(
                .post, path + "/scheduled_deletion", body: ["delay_seconds": seconds],
                doing: "deleting key \(name)", as: Sobject.self)
        case .restore(let newName):
            let query: String = newName.map { "?name=" + Self.escaped($0) } ?? ""
            return try send(.delete, path + "/scheduled_deletion" + query, doing: "restoring \(name)", as: Sobject.self)
        }
    }
}
