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
            let status = BackupStatus.current(in: core.directory)
            let start = Timestamp(seconds: status.lastSuccess)
            // A time in the future would vouch for keys that the backup lacks.
            let isKnown: Bool = start.seconds > 0 && start <= .now
            var backup = LastBackup(
                startedAt: isKnown ? start : nil, hasFailed: status.hasFailed, lostFiles: startFiles.lost)
            let isTested = try await core.pool.read { db in try TestedMasterKey(in: core.directory).isCurrent(in: db) }
            if !isTested { backup.hasUntestedMasterKey = true }
            let rehearseStart = core.startRehearsal.withLock { $0 }
            switch try await rehearseStart() {
            case .passes: break
            case .fails: backup.hasInvalidSettings = true
            case .losesNames(let names): backup.lostNames = names
            }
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
