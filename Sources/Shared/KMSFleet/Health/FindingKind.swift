// SPDX-License-Identifier: Apache-2.0

/// Every state and problem that a rule can find. It has the same level in every command.
package enum FindingKind: String, Codable, CaseIterable, Sendable {
    // A site on this machine.
    case ok
    case keyFile = "key-file"
    /// A variable or inline data supplies the certificate.
    case dynamic
    case awaitingCertificate = "awaiting-certificate"
    case wrongName = "wrong-name"
    case missingName = "missing-name"
    case expired
    case revoked
    case invalid
    case notServed = "not-served"
    case handshakeFails = "handshake-fails"
    case kmsUnavailable = "kms-unavailable"
    case keyMissing = "key-missing"
    case keyDisabled = "key-disabled"
    case nginxStopped = "nginx-stopped"
    case serviceStopped = "service-stopped"
    case servicePending = "service-pending"
    case servicePaused = "service-paused"
    case reverted
    case fileMissing = "file-missing"
    case fileUnusable = "file-unusable"
    case keyMismatch = "key-mismatch"
    case outdated
    case renewalDue = "renewal-due"
    case keyRotated = "key-rotated"
    case unscheduled
    /// Like `unscheduled`, for a site that gets its certificates in no other way.
    case unrenewed
    case overdue
    case caUnreachable = "ca-unreachable"
    case unused
    /// Like `unused`, for a site that had clients, who now fail.
    case vanished
    /// Like `unused`, while NGINX still serves the site, or once the KMS no longer has it.
    case removalPending = "removal-pending"
    case interrupted
    case chainUnusable = "chain-unusable"
    case unrecorded
    case originalReplaced = "original-replaced"
    case challengeUnanswered = "challenge-unanswered"
    case timerStopped = "timer-stopped"
    /// Sync could not take the site's next step.
    case stepFailed = "step-failed"
    case fallbackBehind = "fallback-behind"
    case formerKey = "former-key"

    // This machine.
    case moduleMissing = "module-missing"
    case nginxAdvice = "nginx-advice"
    case tokenFileUnreadable = "token-file-unreadable"
    case upstreamRejects = "upstream-rejects"
    case wrongStaplingFile = "wrong-stapling-file"
    /// Like `nginxStopped`, for a server that was adopted before NGINX's first start.
    case notStarted = "not-started"
    case otherAddress = "other-address"
    case reloadPending = "reload-pending"
    case startFails = "start-fails"
    case settingsNotLoaded = "settings-not-loaded"
    case providerFileMissing = "provider-file-missing"
    case nginxDisabled = "nginx-disabled"
    case unitDisabled = "unit-disabled"
    case fixedStaplingFile = "fixed-stapling-file"
    case renewalBlocked = "renewal-blocked"
    case renewalAdvice = "renewal-advice"
    case shortOutage = "short-outage"
    case runFailed = "run-failed"
    case runFailedRecently = "run-failed-recently"
    case diskFull = "disk-full"
    case checkFailed = "check-failed"
    /// Status could check nothing at all.
    case statusFailed = "status-failed"
    case alarmFailed = "alarm-failed"
    case alarmUnscheduled = "alarm-unscheduled"
    case noAlarm = "no-alarm"
    case tlsExpiring = "tls-expiring"
    case caRenewed = "ca-renewed"
    case credentialExpiring = "credential-expiring"
    case credentialNotLoaded = "credential-not-loaded"
    case credentialTouched = "credential-touched"
    case loginLimited = "login-limited"
    case keyExpiring = "key-expiring"
    case issuerExpiring = "issuer-expiring"
    case authorityExpiring = "ca-expiring"
    case endsBeforeCertificate = "ends-before-certificate"
    case nodeDown = "node-down"
    case cannotFailOver = "cannot-fail-over"

    // A replaced key.
    case stolenKey = "stolen-key"
    case stolenCertificate = "stolen-certificate"
    case keyNotRetired = "key-not-retired"

    // kmsd.
    case kmsdStartFails = "kmsd-start-fails"
    case kmsdLosesName = "kmsd-loses-name"
    case auditNotForwarded = "audit-not-forwarded"
    case standbyResponds = "standby-responds"
    case backupPending = "backup-pending"
    case backupMissing = "backup-missing"
    case masterKeyUntested = "master-key-untested"
    case masterKeyOverdue = "master-key-overdue"
    case backupOnDataDisk = "backup-on-data-disk"
    case masterKeyOnDataDisk = "master-key-on-data-disk"
    case backupFailed = "backup-failed"
    case backupDamaged = "backup-damaged"
    case backupKept = "backup-kept"

    // Permissions.
    case appCanDelete = "app-can-delete"
    case keyExportable = "key-exportable"
    case keyOnDisk = "key-on-disk"
    case credentialShared = "credential-shared"
    case authorityShared = "ca-shared"

    // A fleet's sites and machines, as their reports show them.
    case siteExpired = "site-expired"
    case siteExpiring = "site-expiring"
    case damagedChain = "damaged-chain"
    case placeholder
    case noRenewer = "no-renewer"
    case renewerSilent = "renewer-silent"
    case renewalFailed = "renewal-failed"
    case unsharedRenewal = "unshared-renewal"
    case serverFailing = "server-failing"
    case serverSilent = "server-silent"
    case serverStale = "server-stale"
    case serverStuck = "server-stuck"

    package var row: Row {
        switch self {
        case .ok, .keyFile, .dynamic: Row(.serving, .ok)
        case .awaitingCertificate, .moduleMissing, .nginxAdvice, .otherAddress, .serverStale, .servicePending,
            .servicePaused:
            Row(.serving, .warning)
        case .tokenFileUnreadable: Row(.serving, .failure)
        case .wrongName, .expired, .revoked, .invalid, .handshakeFails, .keyMissing, .keyDisabled, .nginxStopped,
            .serviceStopped:
            Row(.serving, .failure, harm: .certain)
        case .missingName, .notServed, .upstreamRejects, .wrongStaplingFile, .serverFailing, .serverSilent:
            Row(.serving, .failure, harm: .possible)
        case .kmsUnavailable: Row(.serving, .failure, harm: .probable)
        case .statusFailed: Row(.serving, .failure, harm: .possible, name: "check-failed")
        case .vanished: Row(.serving, .failure, harm: .possible, name: "unused")
        case .notStarted: Row(.serving, .failure, name: "nginx-stopped")
        case .reloadPending, .settingsNotLoaded, .providerFileMissing, .nginxDisabled:
            Row(.restart, .warning)
        case .removalPending: Row(.restart, .warning, name: "unused")
        case .reverted, .fileMissing, .fileUnusable, .keyMismatch, .startFails, .unitDisabled, .kmsdStartFails,
            .kmsdLosesName:
            Row(.restart, .failure)
        case .outdated, .renewalDue, .keyRotated, .unscheduled, .fixedStaplingFile, .renewalAdvice, .shortOutage,
            .runFailedRecently, .alarmUnscheduled, .noAlarm, .caRenewed, .credentialTouched, .loginLimited,
            .endsBeforeCertificate, .stolenCertificate, .keyNotRetired, .placeholder:
            Row(.renewal, .warning)
        case .overdue, .caUnreachable, .unused, .interrupted, .chainUnusable, .unrecorded, .originalReplaced,
            .challengeUnanswered, .timerStopped, .stepFailed, .renewalBlocked, .runFailed, .diskFull, .checkFailed,
            .alarmFailed, .tlsExpiring, .credentialExpiring, .credentialNotLoaded, .keyExpiring, .issuerExpiring,
            .authorityExpiring,
            .stolenKey, .standbyResponds, .damagedChain, .noRenewer, .renewerSilent, .renewalFailed, .unsharedRenewal,
            .serverStuck:
            Row(.renewal, .failure)
        case .siteExpired: Row(.renewal, .failure, harm: .certain)
        case .siteExpiring: Row(.renewal, .failure, name: "expiry")
        case .unrenewed: Row(.renewal, .failure, name: "unscheduled")
        case .nodeDown: Row(.failover, .warning)
        case .fallbackBehind, .cannotFailOver: Row(.failover, .failure)
        case .backupPending, .masterKeyUntested, .backupOnDataDisk, .masterKeyOnDataDisk, .backupKept:
            Row(.backup, .warning)
        case .formerKey, .auditNotForwarded, .backupMissing, .backupFailed, .backupDamaged, .masterKeyOverdue:
            Row(.backup, .failure)
        case .appCanDelete, .keyExportable, .keyOnDisk, .credentialShared, .authorityShared: Row(.access, .warning)
        }
    }
}
