internal import FortanixAPI
internal import Hummingbird
internal import KMSFleet
internal import KMSModel
internal import KMSStore

/// GET /sys/v1/version, without authentication, and GET /sys/v1/backup.
struct SystemController {
    let core: KMSCore

    func addRoutes(to routes: RouteTable) {
        routes.open(.get, "/sys/v1/version") { _, _ in
            try .json(
                VersionResponse(version: Server.version, apiVersion: "v1", serverMode: "Software", product: "kmsd"))
        }
        // A web server's app asks before it deletes a key file.
        routes.on(.get, "/sys/v1/backup") { _, _, _ in
            let status = BackupStatus.current(in: core.directory)
            let start = Timestamp(seconds: status.lastSuccess)
            // A time in the future would vouch for keys that the backup lacks.
            let isKnown: Bool = start.seconds > 0 && start <= .now
            return try .json(LastBackup(startedAt: isKnown ? start : nil, hasFailed: status.hasFailed))
        }
    }
}
