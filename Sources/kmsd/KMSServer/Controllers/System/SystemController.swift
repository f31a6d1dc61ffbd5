internal import FortanixAPI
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
        let startFiles = StartFiles(core.directory, masterKeyFile: core.masterKeyFile)
        // A web server's app asks before it deletes a key file.
        routes.on(.get, "/sys/v1/backup") { _, _, principal in
            try FileLimit.requireSpareDescriptors()
            var (backup, newerKeys) = try await BackupReport(core: core).read(for: principal)
            backup.lostFiles = startFiles.lost.nilIfEmpty
            let rehearseStart = core.startRehearsal.withLock { $0 }
            switch try await rehearseStart() {
            case .passes: break
            case .fails: backup.hasInvalidSettings = true
            case .losesNames(let names): backup.lostNames = names
            }
            try FileLimit.requireSpareDescriptors()
            if core.forwarder.withLock({ $0 })?.status.stall != nil { backup.isForwardingStalled = true }
            if case .app(let app) = principal { backup.replacedKey = use(ofReplacedKey: app.previous) }
            guard case .user = principal else {
                // A user logs in to a standby on purpose.
                if core.isStandby.withLock({ $0 }) { backup.isStandby = true }
                return try .json(backup)
            }
            backup.allFindings = KMSRules.findings(backup, keys: newerKeys, at: Timestamp.now.seconds)
            return try .json(backup)
        }
    }

    private func use(ofReplacedKey previous: AppRecord.PreviousSecret?) -> LastBackup.ReplacedKey? {
        guard let previous, previous.until > .now, let idle = core.sessions.idleTime(of: CredentialTag(previous.hash))
        else { return nil }
        return LastBackup.ReplacedKey(validUntil: previous.until, idleMilliseconds: Int(idle / .milliseconds(1)))
    }
}
