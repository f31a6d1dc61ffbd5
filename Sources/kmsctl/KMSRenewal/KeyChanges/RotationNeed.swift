// SPDX-License-Identifier: Apache-2.0
import FortanixAPI
import KMSAdmin
import KMSChains
import KMSFleet

/// The next step in the replacement of a site's key. The command, the renewer and status all derive it here.
package enum RotationNeed {
    /// Who asks.
    package enum Caller {
        case timer
        /// An operator's command. It also repeats a revocation that the CA has refused.
        case command
        /// A command with --force, which revokes a stolen key that servers may still use.
        case forcedCommand
    }

    package typealias Retirement = (version: RotationFacts.Version, time: Int64)

    /// Nothing is due, or a theft waits for an operator's confirmation on this machine.
    case nothing
    /// The newest version is stolen.
    case generate
    /// The site's certificate is for a stolen version, and a later version exists.
    case certify
    /// The stolen versions are revoked once these servers have left them.
    case awaitServers(Holdouts)
    /// Without reports, they are revoked at this time, when every server has synced.
    case awaitSync(until: Int64)
    case revoke(keys: [Sobject], certificates: [CertificateChain])
    case retire([Retirement])

    /// How long a replaced version outlives its certificate, in seconds.
    package static var grace: Int64 { 30 * 86_400 }

    /// This is a pure function of its arguments.
    package static func of(_ facts: RotationFacts, for caller: Caller) -> RotationNeed {
        guard facts.isConfirmed else { return retirement(facts, for: caller) }
        var certificates = facts.stolenCertificates(.pending)
        if caller != .timer { certificates += facts.stolenCertificates(.refused) }
        guard !facts.isTheftSettled || !certificates.isEmpty else { return retirement(facts, for: caller) }
        guard facts.stolenCount < facts.versions.count else { return .generate }
        guard facts.hasSuccessor else { return .certify }
        let keys = facts.stolen.map(\.key).filter { !$0.isRevoked }
        // Once the keys have stopped, their certificates serve nobody.
        if !keys.isEmpty, caller != .forcedCommand, let wait = wait(facts) { return wait }
        return .revoke(keys: keys, certificates: certificates)
    }

    /// Whether the servers' reports can change it.
    var dependsOnReports: Bool {
        switch self {
        case .awaitServers, .awaitSync, .revoke, .retire: true
        case .nothing, .generate, .certify: false
        }
    }

    private static func wait(_ facts: RotationFacts) -> RotationNeed? {
        if let reports = facts.reports {
            let holdouts = Holdouts(of: facts.stolen, reports)
            return holdouts.isEmpty ? nil : .awaitServers(holdouts)
        }
        let end = (facts.site.storedAt ?? facts.site.chain.storedAt) + facts.syncWait
        return facts.syncWait > 0 && facts.now <= end ? .awaitSync(until: end) : nil
    }

    private static func retirement(_ facts: RotationFacts, for caller: Caller) -> RotationNeed {
        var due: [Retirement] = []
        for (version, end) in ends(facts) {
            let holdouts = facts.reports.map { Holdouts(of: [version], $0) } ?? Holdouts()
            switch facts.ending {
            case .immediate:
                // Stopping a later version would stop this one, too.
                guard end < facts.now, holdouts.isEmpty else { return due.isEmpty ? .nothing : .retire(due) }
                due.append((version, facts.now))
            case .scheduled:
                // An operator need not wait for servers whose certificate ends long before the key.
                let outlivesCertificate = caller != .timer && end - grace > facts.now && holdouts.otherUsers.isEmpty
                if holdouts.isEmpty || outlivesCertificate { due.append((version, max(end, facts.now + grace))) }
            }
        }
        return due.isEmpty ? .nothing : .retire(due)
    }

    /// When each replaced version that still signs without an end should stop, the oldest first.
    static func ends(_ facts: RotationFacts) -> [Retirement] {
        // A clock by which the current certificate is invalid may be wrong.
        guard facts.retires, facts.site.chain.validity.contains(facts.now) else { return [] }
        var ends: [Retirement] = []
        var expiry: Int64?
        for version in facts.replaced.reversed() {
            // A version without a certificate may serve one that the KMS does not know. It ends with the next version.
            expiry = version.certificates.map(\.expiry).max() ?? expiry
            if let expiry, version.isUnretired { ends.append((version, expiry + grace)) }
        }
        return ends.reversed()
    }
}

extension CertificateChain {
    /// For a KMS whose listing does not say when a chain was stored.
    fileprivate var storedAt: Int64 { notes.storedAt.map(Int64.init) ?? validity.lowerBound }
}
