// SPDX-License-Identifier: Apache-2.0

/// The state of a site. The raw values appear in `nginx status`, in doctor and in the metrics.
package enum SiteState: String, Codable, Sendable {
    case ok
    case keyFile = "key-file"
    /// A variable or inline data supplies the certificate.
    case dynamic

    case outdated
    case renewalDue = "renewal-due"
    case overdue
    case formerKey = "former-key"
    case keyRotated = "key-rotated"
    case wrongName = "wrong-name"
    case caUnreachable = "ca-unreachable"
    case unscheduled
    case partlyAdopted = "partly-adopted"
    case awaitingCertificate = "awaiting-certificate"

    case unused
    case reverted
    case fileMissing = "file-missing"
    case fileUnusable = "file-unusable"
    case keyMismatch = "key-mismatch"
    case expired
    case revoked
    case invalid
    case kmsUnavailable = "kms-unavailable"
    case keyMissing = "key-missing"
    case keyDisabled = "key-disabled"
    case notServed = "not-served"
    case handshakeFails = "handshake-fails"
    case interrupted
    case unrecorded
    case chainUnusable = "chain-unusable"
    case originalReplaced = "original-replaced"
    case fallbackBehind = "fallback-behind"
    case challengeUnanswered = "challenge-unanswered"
    case timerStopped = "timer-stopped"
    case nginxStopped = "nginx-stopped"

    package enum Severity: String, Encodable { case ok, warning, failure }

    package var severity: Severity {
        switch self {
        case .ok, .keyFile, .dynamic: .ok
        case .outdated, .renewalDue, .keyRotated, .wrongName, .caUnreachable, .unscheduled, .partlyAdopted,
            .awaitingCertificate, .overdue, .formerKey:
            .warning
        default: .failure
        }
    }

    /// Whether clients get no valid handshake from the KMS, now or after NGINX's next start.
    package var affectsClients: Bool {
        switch self {
        case .reverted, .fileMissing, .fileUnusable, .keyMismatch, .expired, .revoked, .invalid, .wrongName, .notServed,
            .handshakeFails, .nginxStopped:
            true
        default: false
        }
    }

    /// The question of `kmsctl status` that it answers.
    package var question: Finding.Question {
        switch self {
        case .ok, .keyFile, .dynamic, .wrongName, .awaitingCertificate, .expired, .revoked, .invalid, .kmsUnavailable,
            .keyMissing, .keyDisabled, .notServed, .handshakeFails, .nginxStopped:
            .serving
        case .partlyAdopted, .reverted, .fileMissing, .fileUnusable, .keyMismatch: .restart
        case .outdated, .renewalDue, .overdue, .keyRotated, .caUnreachable, .unscheduled, .unused, .interrupted,
            .unrecorded, .chainUnusable, .originalReplaced, .challengeUnanswered, .timerStopped:
            .renewal
        case .fallbackBehind: .failover
        case .formerKey: .backup
        }
    }

    /// Whether the next renewal cannot succeed.
    package var preventsRenewal: Bool {
        switch self {
        case .unused, .reverted, .fileUnusable, .keyMissing, .keyDisabled, .interrupted, .chainUnusable, .caUnreachable:
            true
        default: false
        }
    }
}
