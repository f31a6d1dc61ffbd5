// SPDX-License-Identifier: Apache-2.0

/// Every state and problem that a rule can find. Its row alone decides how serious it is, in each command.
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
    case partlyAdopted = "partly-adopted"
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
    case tlsExpiring = "tls-expiring"
    case caRenewed = "ca-renewed"
    case credentialExpiring = "credential-expiring"
    case credentialNotLoaded = "credential-not-loaded"
    case credentialTouched = "credential-touched"
    case loginLimited = "login-limited"
    case keyExpiring = "key-expiring"
    case issuerExpiring = "issuer-expiring"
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
    case backupFailed = "backup-failed"

    // Permissions.
    case appCanDelete = "app-can-delete"
    case keyExportable = "key-exportable"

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
        // A site on this machine.
        case .ok: Row(.serving, .ok)
        case .keyFile: Row(.serving, .ok)
        case .dynamic: Row(.serving, .ok)
        case .awaitingCertificate: Row(.serving, .warning, doctor: .warns(.site))
        case .wrongName: Row(.serving, .failure, harm: .certain, doctor: .warns(.site), .affectsClients)
        case .missingName: Row(.serving, .failure, harm: .possible, doctor: .warns(.nginx))
        case .expired: Row(.serving, .failure, harm: .certain, doctor: .fails(.site), .affectsClients)
        case .revoked: Row(.serving, .failure, harm: .certain, doctor: .fails(.site), .affectsClients)
        case .invalid: Row(.serving, .failure, harm: .certain, doctor: .failsIfDeployed(.site), .affectsClients)
        case .notServed: Row(.serving, .failure, harm: .possible, doctor: .failsIfDeployed(.site), .affectsClients)
        case .handshakeFails: Row(.serving, .failure, harm: .certain, doctor: .failsIfDeployed(.site), .affectsClients)
        case .kmsUnavailable: Row(.serving, .failure, harm: .probable, doctor: .failsIfDeployed(.site))
        case .keyMissing: Row(.serving, .failure, harm: .certain, doctor: .failsIfDeployed(.site), .preventsRenewal)
        case .keyDisabled: Row(.serving, .failure, harm: .certain, doctor: .failsIfDeployed(.site), .preventsRenewal)
        case .nginxStopped: Row(.serving, .failure, harm: .certain, .affectsClients)
        case .partlyAdopted: Row(.restart, .warning, doctor: .warns(.site))
        case .reverted: Row(.restart, .failure, doctor: .failsIfDeployed(.site), .affectsClients, .preventsRenewal)
        case .fileMissing: Row(.restart, .failure, doctor: .failsIfManaged(.site), .affectsClients)
        case .fileUnusable: Row(.restart, .failure, doctor: .failsIfManaged(.site), .affectsClients, .preventsRenewal)
        case .keyMismatch: Row(.restart, .failure, doctor: .failsIfDeployed(.site), .affectsClients)
        case .outdated: Row(.renewal, .warning, doctor: .warns(.site))
        case .renewalDue: Row(.renewal, .warning, doctor: .warns(.site))
        case .keyRotated: Row(.renewal, .warning, doctor: .warns(.site))
        case .unscheduled: Row(.renewal, .warning, doctor: .warns(.site))
        case .unrenewed: Row(.renewal, .failure, doctor: .warns(.site), .passesSync, name: "unscheduled")
        case .overdue: Row(.renewal, .failure, doctor: .failsIfManaged(.site), .passesSync)
        case .caUnreachable: Row(.renewal, .failure, doctor: .warns(.site), .preventsRenewal, .passesSync)
        case .unused: Row(.renewal, .failure, doctor: .failsIfDeployed(.site), .preventsRenewal)
        case .interrupted: Row(.renewal, .failure, doctor: .failsIfDeployed(.site), .preventsRenewal)
        case .chainUnusable: Row(.renewal, .failure, doctor: .failsIfDeployed(.site), .preventsRenewal)
        case .unrecorded: Row(.renewal, .failure, doctor: .failsIfDeployed(.site))
        case .originalReplaced: Row(.renewal, .failure, doctor: .failsIfDeployed(.site))
        case .challengeUnanswered: Row(.renewal, .failure, doctor: .failsIfDeployed(.site))
        case .timerStopped: Row(.renewal, .failure, doctor: .failsIfDeployed(.site))
        case .stepFailed: Row(.renewal, .failure, doctor: .failsIfDeployed(.site))
        case .fallbackBehind: Row(.failover, .failure, doctor: .failsIfDeployed(.site))
        case .formerKey: Row(.backup, .failure, doctor: .warns(.site), .passesSync)

        // This machine.
        case .moduleMissing: Row(.serving, .warning, doctor: .warns(.nginx))
        case .tokenFileUnreadable: Row(.serving, .failure, doctor: .warns(.expiry))
        case .upstreamRejects: Row(.serving, .failure, harm: .possible, doctor: .fails(.nginx))
        case .wrongStaplingFile: Row(.serving, .failure, harm: .possible, doctor: .fails(.nginx))
        case .notStarted: Row(.serving, .failure, name: "nginx-stopped")
        case .otherAddress: Row(.serving, .warning, doctor: .warns(.nginx))
        case .reloadPending: Row(.restart, .warning, doctor: .warns(.nginx))
        case .startFails: Row(.restart, .failure, doctor: .fails(.nginx))
        case .settingsNotLoaded: Row(.restart, .warning, doctor: .warns(.nginx))
        case .providerFileMissing: Row(.restart, .warning)
        case .nginxDisabled: Row(.restart, .warning)
        case .unitDisabled: Row(.restart, .failure)
        case .fixedStaplingFile: Row(.renewal, .warning, doctor: .warns(.nginx))
        case .renewalBlocked: Row(.renewal, .failure, doctor: .fails(.renewal))
        case .renewalAdvice: Row(.renewal, .warning, doctor: .warns(.renewal))
        case .shortOutage: Row(.renewal, .warning, doctor: .warns(.renewal))
        case .runFailed: Row(.renewal, .failure)
        case .runFailedRecently: Row(.renewal, .warning)
        case .diskFull: Row(.renewal, .failure, doctor: .fails(.renewal))
        case .checkFailed: Row(.renewal, .failure, doctor: .warns(.site))
        case .statusFailed: Row(.serving, .failure, harm: .possible, name: "check-failed")
        case .alarmFailed: Row(.renewal, .failure)
        case .alarmUnscheduled: Row(.renewal, .warning)
        case .tlsExpiring: Row(.renewal, .failure, doctor: .warns(.tls))
        case .caRenewed: Row(.renewal, .warning, doctor: .warns(.tls))
        case .credentialExpiring: Row(.renewal, .failure, doctor: .warns(.authentication))
        case .credentialNotLoaded: Row(.renewal, .failure, doctor: .warns(.authentication))
        case .credentialTouched: Row(.renewal, .warning, doctor: .warns(.authentication))
        case .loginLimited: Row(.renewal, .warning, doctor: .warns(.authentication))
        case .keyExpiring: Row(.renewal, .failure, doctor: .warns(.expiry))
        case .issuerExpiring: Row(.renewal, .failure, doctor: .warns(.expiry))
        case .endsBeforeCertificate: Row(.renewal, .warning, doctor: .warns(.expiry))
        case .nodeDown: Row(.failover, .warning)
        case .cannotFailOver: Row(.failover, .failure)

        // A replaced key.
        case .stolenKey: Row(.renewal, .failure, doctor: .fails(.renewal))
        case .stolenCertificate: Row(.renewal, .warning, doctor: .warns(.renewal))
        case .keyNotRetired: Row(.renewal, .warning, doctor: .warns(.renewal))

        // kmsd. Doctor only warns of its backups, because kmsd does not see a snapshot of its disk.
        case .kmsdStartFails: Row(.restart, .failure, doctor: .fails(.nginx))
        case .kmsdLosesName: Row(.restart, .failure, doctor: .warns(.tls))
        case .standbyResponds: Row(.renewal, .failure, doctor: .fails(.nginx))
        case .auditNotForwarded: Row(.backup, .failure, doctor: .warns(.backup))
        case .backupPending: Row(.backup, .warning)
        case .backupMissing: Row(.backup, .failure, doctor: .warns(.backup))
        case .masterKeyUntested, .backupOnDataDisk: Row(.backup, .warning, doctor: .warns(.backup))
        case .backupFailed, .masterKeyOverdue: Row(.backup, .failure, doctor: .warns(.backup))

        // Permissions. The administrator may have chosen them.
        case .appCanDelete, .keyExportable: Row(.access, .warning)

        // A fleet's sites and machines, as their reports show them.
        case .siteExpired: Row(.renewal, .failure, harm: .certain)
        case .siteExpiring: Row(.renewal, .failure, name: "expiry")
        case .damagedChain: Row(.renewal, .failure)
        case .placeholder: Row(.renewal, .warning)
        case .noRenewer: Row(.renewal, .failure)
        case .renewerSilent: Row(.renewal, .failure)
        case .renewalFailed: Row(.renewal, .failure)
        case .unsharedRenewal: Row(.renewal, .failure)
        case .serverFailing: Row(.serving, .failure, harm: .possible)
        case .serverSilent: Row(.serving, .failure, harm: .possible)
        case .serverStale: Row(.serving, .warning)
        case .serverStuck: Row(.renewal, .failure)
        }
    }
}
