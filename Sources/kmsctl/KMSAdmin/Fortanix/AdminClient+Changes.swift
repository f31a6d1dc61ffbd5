// SPDX-License-Identifier: Apache-2.0
import CommandSupport
import FortanixAPI
import KMSBackend
import KMSModel
import KMSTransport

/// In kmsd and Fortanix DSM, each version of a key is an object with its own state.
extension AdminClient {
    package func plans(for change: KeyChange, keys names: [String], allVersions: Bool) throws -> [KeyChangePlan] {
        let keys = try names.map(key)
        var lineage = KeyLineage(keys)
        var isListed = false
        do {
            lineage = try self.lineage(of: keys.filter { allVersions || $0.isSecret })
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
            if case .scheduleDeletion = change, ordered.isEmpty, !change.alters(key) {
                throw CommandFailure(
                    .refused, "\"\(key.name ?? "")\" is already scheduled for deletion, so nothing was changed",
                    remedy: "To change its date, run `kmsctl key restore` first.")
            }
            selections.append((key, (ordered.isEmpty ? [key] : ordered).filter { selected.insert($0.kid).inserted }))
        }
        return selections.map { key, targets in
            KeyChangePlan(
                targets: targets.map {
                    KeyTarget(id: $0.keyID.text, name: $0.name ?? $0.keyID.text, isAltered: change.alters($0))
                },
                remaining: relatives(of: key, in: lineage, isListed: isListed, missedBy: change)
                    .filter { selected.insert($0.kid).inserted })
        }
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
            try send(.delete, path, doing: "deleting key \(name)")
            return nil
        case .scheduleDeletion(let seconds):
            return try send(
                .post, path + "/scheduled_deletion", body: ["delay_seconds": seconds],
                doing: "scheduling the deletion of \(name)", as: Sobject.self)
        case .restore:
            return try send(.delete, path + "/scheduled_deletion", doing: "restoring \(name)", as: Sobject.self)
        }
    }
}
