// SPDX-License-Identifier: Apache-2.0
internal import GRDB
internal import KMSFleet
internal import KMSModel
internal import KMSStore
internal import KMSSupport

/// Compares the tested copy of the backups with the live data. It reads only the data directory.
struct BackupReport {
    let core: KMSCore

    /// - Returns: also the oldest key of the caller's that the copy lacks.
    func read(for principal: Principal) async throws -> (LastBackup, [KMSRules.Key]) {
        let status = BackupStatus.current(in: core.directory)
        let proof = TestedMasterKey(in: core.directory)
        var backup = try await core.fleet.database.read { db in
            try Self.coverage(by: status.copy(continuedBy: db), of: principal, proof, in: db)
        }
        backup.state.failed = status.hasFailed || core.backups.hasFailed ? true : nil
        backup.state.isUnresponsive = core.backups.isStalled ? true : nil
        backup.state.isDamaged = status.isDamaged ? true : nil
        backup.state.failedCopies = status.failedCopies.nilIfEmpty
        backup.state.unrelatedFiles = (status.unrelatedFiles + (status.copy?.unrelatedFiles ?? [])).nilIfEmpty
        backup.state.oldKeyFiles = (status.oldKeyFiles + (status.copy?.oldKeyFiles ?? [])).nilIfEmpty
        return backup
    }

    private static func coverage(
        by copy: BackupStatus.Copy?, of principal: Principal, _ proof: TestedMasterKey, in db: Database
    )
        throws -> (state: LastBackup, keys: [KMSRules.Key])
    {
        var state = LastBackup(startedAt: copy.map { Timestamp(seconds: $0.time) }, hasFailed: false)
        switch try proof.standing(in: db) {
        case .untested:
            state.hasUntestedMasterKey = true
            state.untestedSince = proof.lastChange
        case .tested: state.hasMasterKeyOnDataDisk = true
        case .elsewhere: break
        }
        let newer = try FleetStore.keys(
            missingIn: copy?.content, limit: copy == nil ? 1 : LastBackup.maxNewerKeys,
            account: principal.acctID, groups: principal.groups, in: db)
        if let copy {
            state.newerKeys = newer.map(\.id)
            state.testedAt = Timestamp(seconds: copy.testedAt)
            state.revokedAt = try Revocations.time(after: copy.content.lastRevocation, in: db).map(
                Timestamp.init(seconds:))
        } else {
            state.isOnDataDisk = true
        }
        return (state, newer.prefix(1).map { KMSRules.Key(id: $0.id, name: $0.name, createdAt: $0.createdAt) })
    }
}

extension Array {
    var nilIfEmpty: Self? { isEmpty ? nil : self }
}
