internal import FortanixAPI
internal import GRDB
internal import Hummingbird
internal import KMSFleet
internal import KMSModel
internal import KMSStore
internal import KMSSupport

/// GET /sys/v1/version, without authentication, and GET /sys/v1/backup.
struct SystemController {
    let core: KMSCore

    func addRoutes(to routes: RouteTable) {
        routes.open(.get, "/sys/v1/version") { _, _ in
            try .json(
                VersionResponse(version: Server.version, apiVersion: "v1", serverMode: "Software", product: "kmsd"))
        }
        let startFiles = StartFiles(core.directory)
        // A web server's app asks before it deletes a key file.
        routes.on(.get, "/sys/v1/backup") { _, _, principal in
            try FileLimit.requireSpareDescriptors()
            let status = BackupStatus.current(in: core.directory)
            var backup = LastBackup(
                startedAt: status.lastSuccess > 0 ? Timestamp(seconds: status.lastSuccess) : nil,
                hasFailed: status.hasFailed,
                lostFiles: startFiles.lost)
            let proof = TestedMasterKey(in: core.directory)
            if try await !core.pool.read(proof.isCurrent) {
                (backup.hasUntestedMasterKey, backup.untestedSince) = (true, proof.lastChange)
            }
            if !proof.hasBackupElsewhere, !core.directory.isSurvived(by: status.file) { backup.isOnDataDisk = true }
            let rehearseStart = core.startRehearsal.withLock { $0 }
            switch try await rehearseStart() {
            case .passes: break
            case .fails: backup.hasInvalidSettings = true
            case .losesNames(let names): backup.lostNames = names
            }
            try FileLimit.requireSpareDescriptors()
            if core.forwarder.withLock({ $0 })?.status.stall != nil { backup.isForwardingStalled = true }
            guard case .user = principal else {
                // A user logs in to a standby on purpose.
                if core.isStandby.withLock({ $0 }) { backup.isStandby = true }
                return try .json(backup)
            }
            let oldest = try await core.fleet.database.read { [since = backup.startedAt] db in
                try FleetStore.oldestKey(since: since, account: principal.acctID, groups: principal.groups, in: db)
            }
            backup.allFindings = KMSRules.findings(backup, keys: oldest.map { [$0] } ?? [], at: Timestamp.now.seconds)
            return try .json(backup)
        }
    }
}
