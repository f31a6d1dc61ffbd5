// SPDX-License-Identifier: Apache-2.0
internal import FortanixAPI
internal import GRDB
internal import KMSModel

/// The part of a `Replay` that concerns one key.
struct KeyReplay {
    let db: Database

    /// - Returns: a few words for each change.
    func apply(_ latest: Access.Key, to old: KeyRecord) throws -> [String] {
        var record = old
        let changes = try restrict(&record.object, to: latest) + follow(latest, with: &record.object)
        guard !changes.isEmpty else { return [] }
        try KeyStore.update(record, in: db)
        if record.object.isDeleted, !old.object.isDeleted { _ = try VersionLinks.bypass(old.kid, in: db) }
        if old.object.isDeleted, !record.object.isDeleted { _ = try VersionLinks.reinsert(old.kid, in: db) }
        return changes
    }

    private func restrict(_ object: inout Sobject, to latest: Access.Key) throws -> [String] {
        var changes: [String] = []
        let restored = object.restored
        if latest.state == .compromised || latest.state == .deactivated,
            ![latest.state, .compromised, .destroyed].contains(restored.state)
        {
            if object.state != .destroyed { object.state = latest.state }
            object.scheduledDeletion?.previous?.state = latest.state
            object.compromiseDate = latest.compromise
            changes.append("revoked")
        }
        if let end = latest.deactivation, object.deactivationDate.map({ end < $0 }) ?? true {
            object.deactivationDate = end
            if changes.isEmpty { changes.append("expires at \(end.rfc3339)") }
        }
        var isEnabled = latest.isEnabled
        if let group = latest.group, group != object.groupID {
            if try GroupStore.find(id: group, account: object.acctID ?? "", in: db) != nil {
                object.groupID = group
                changes.append("moved to its later group")
            } else {
                isEnabled = false
            }
        }
        if !isEnabled, restored.enabled {
            object.enabled = false
            object.scheduledDeletion?.wasEnabled = false
            changes.append("disabled")
        }
        if let operations = latest.operations?.values, !restored.keyOps.values.isSubset(of: operations) {
            object.scheduledDeletion?.previous?.keyOps.values.formIntersection(operations)
            object.keyOps.values.formIntersection(operations)
            changes.append("fewer operations")
        }
        return changes
    }

    /// Repeats a deletion or its cancellation. What was erased is only deleted, with a new waiting period.
    private func follow(_ latest: Access.Key, with object: inout Sobject) throws -> [String] {
        let before = Access.Key.Standing(object)
        guard let standing = latest.standing, standing != before else { return [] }
        if standing == .deleted {
            object.delete(after: ScheduledDeletion.defaultDelay)
            return ["deleted"]
        }
        if object.isDeleted { object.name = try freeName(for: object, preferring: latest.name) }
        object = object.restored
        if standing == .destroyed, object.state != .destroyed { object.destroy() }
        if standing == .publicOnly, Access.Key.Standing(object) == .present { object.deletePrivateKey() }
        switch Access.Key.Standing(object) {
        case before: return []
        case .present: return ["restored as \((object.name ?? "").quoted)"]
        case .publicOnly, .destroyed, .deleted: return ["its key material is deleted"]
        }
    }

    private func freeName(for object: Sobject, preferring later: String?) throws -> String {
        let name = later ?? object.name ?? ""
        guard try KeyStore.find(name: name, account: object.acctID ?? "", in: db) != nil else { return name }
        return "\(name)-\(object.kid ?? newID())"
    }
}
