internal import FortanixAPI
internal import Hummingbird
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
            let start: Timestamp = Timestamp(seconds: BackupStatus.current(in: core.directory).lastSuccess)
            // A time in the future would vouch for keys that the backup lacks.
            let isKnown: Bool = start.seconds > 0 && start <= .now
            return try .json(isKnown ? ["started_at": start] : [:])
        }
    }
}
