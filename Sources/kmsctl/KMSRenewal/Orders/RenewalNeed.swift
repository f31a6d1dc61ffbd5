// SPDX-License-Identifier: Apache-2.0
import KMSAdmin
import KMSChains
import OpenSSLCrypto

/// Whether a site gets a new certificate now. The renewer, status and every command decide it here.
package enum RenewalNeed: Equatable, Sendable {
    package enum Reason: Sendable { case forced, noCertificate, revoked, newKey, newNames, newCA, due }

    package struct Facts: Sendable {
        /// In seconds since 1970.
        package let now: Int64
        /// When the current certificate is due; nil if there is no usable one.
        package var renewalTime: Int64?
        package var keyCanSign: Bool = true
        package var isForced: Bool = false
        package var isRevoked: Bool = false
        /// Whether the key's newest version has never had a certificate.
        package var hasUncertifiedKey: Bool = false
        package var lacksNames: Bool = false
        package var hasOtherCA: Bool = false
        /// Whether the last run failed before any order.
        package var hasFailedCheck: Bool = false
        /// Whether the CA may have changed its renewal information since it was last asked.
        package var hasStaleAdvice: Bool = false

        package init(now: Int64) { self.now = now }
    }

    case order(Reason)
    case askCA
    /// The key cannot sign a CSR.
    case blocked
    case nothing

    package static func of(_ facts: Facts) -> RenewalNeed {
        guard facts.keyCanSign else { return .blocked }
        if facts.isForced { return .order(.forced) }
        guard let renewalTime = facts.renewalTime else { return .order(.noCertificate) }
        if facts.isRevoked { return .order(.revoked) }
        if facts.hasUncertifiedKey { return .order(.newKey) }
        if facts.lacksNames { return .order(.newNames) }
        if facts.hasOtherCA { return .order(.newCA) }
        if renewalTime <= facts.now { return .order(.due) }
        return facts.hasStaleAdvice || facts.hasFailedCheck ? .askCA : .nothing
    }

    var turn: RenewalTask.Turn {
        switch self {
        case .order, .blocked: .now
        case .askCA: .routine
        case .nothing: .never
        }
    }

    package var isOrder: Bool {
        if case .order = self { true } else { false }
    }
}

extension RenewalNeed.Facts {
    /// - Parameters:
    ///   - keys: nil if the KMS was not asked.
    ///   - history: the key's other chains, as far as they were read.
    ///   - wanted: names that the certificate must have.
    ///   - server: the configured CA, if that is known.
    package init(
        _ current: CertificateChain?, keys: KeyVersions?, history: [CertificateChain], wanted: [AlternativeName],
        server: String?, _ state: RenewalState, _ record: RenewalState.Record, now: Int64
    ) {
        self.init(now: now)
        keyCanSign = keys?.newestCanSign != false
        hasFailedCheck = record.lastResult?.failedStep == .check
        guard let current, !current.isPlaceholder, !current.awaitsFirstOrder else { return }
        if let keys, keys.canSign[current.publicKeyInfo] != true { return }
        renewalTime = record.renewalTime(of: current, now: now)
        isRevoked =
            state.isRevoked(current) || current.listsAsRevoked(current)
            || state.isConfirmedStolen(publicKey: current.publicKeyDigest)
        lacksNames = !wanted.isEmpty && !Set(current.alternativeNames).isSuperset(of: wanted)
        hasUncertifiedKey = keys?.lacksCertificate(among: [current] + history) == true
        hasStaleAdvice = true
        guard record.certificate == current.fingerprint else { return }
        hasOtherCA = server != nil && server != record.server
        guard let check = record.checked else { return }
        // That run has read the whole history. After a rollback, an older version serves until it is due.
        if hasUncertifiedKey { hasUncertifiedKey = (try? keys?.newest?.sha256) != check.publicKey }
        let interval = min(6 * 3_600, max(0, current.expiry - current.validity.lowerBound) / 24)
        hasStaleAdvice = !(now - interval...now).contains(check.time)
    }

    /// When the current certificate is to be replaced.
    package var nextOrder: Int64? { isRevoked || hasOtherCA ? now : renewalTime }
}

extension CertificateChain {
    /// Whether its site still lacks its first certificate, or a name.
    package var awaitsCertificate: Bool { isPlaceholder || notes.site?.wantedNames != nil }

    /// Whether a site with a self-signed certificate was handed to the renewer. A rollback to it is deliberate.
    package var awaitsFirstOrder: Bool { isSelfSigned && notes.site?.renewal == .renewer && notes.isRestored != true }

    /// The names for which the web servers have long answered challenges.
    package var establishedNames: [String] { awaitsFirstOrder ? [] : issuedNames.map(\.text) }
}
