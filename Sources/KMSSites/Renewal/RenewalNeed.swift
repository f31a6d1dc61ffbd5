// SPDX-License-Identifier: Apache-2.0

/// Whether a site gets a new certificate now. Sync, the renewer and every command decide it here.
package enum RenewalNeed: Equatable, Sendable {
    package enum Reason: Sendable { case forced, noCertificate, revoked, newKey, newNames, due }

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
        if renewalTime <= facts.now { return .order(.due) }
        return facts.hasStaleAdvice ? .askCA : .nothing
    }

    var isOrder: Bool {
        if case .order = self { true } else { false }
    }
}
