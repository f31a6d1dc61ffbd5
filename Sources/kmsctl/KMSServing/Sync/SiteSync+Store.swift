// SPDX-License-Identifier: Apache-2.0
import CommandSupport
import KMSAdmin
import KMSChains
import KMSFleet
import KMSRenewal
import KMSSupport
import OpenSSLCrypto

/// The steps that change the store of a site which sync renews.
extension SiteSync {
    func updateStore(of outcome: Outcome, at server: any Server) {
        guard let slot = observer.slot(of: outcome.site) else { return }
        func take(_ step: SiteStep, _ body: (SiteStatus) throws -> Bool) {
            do {
                guard try body(outcome.status) else { return }
            } catch {
                slot.notice(CommandFailure(error))
                fail(outcome, at: step, CommandFailure(error))
            }
            observeAgain(outcome)
        }
        if outcome.status.steps.contains(.restore) { take(.restore) { try restore($0, slot) } }
        if asksCA(outcome.status) { take(.renew) { try renew($0, slot, at: server) } }
    }

    private func restore(_ status: SiteStatus, _ slot: SlotView) throws -> Bool {
        guard var chain = status.observation.restorableChain else { return false }
        let isInstalled = chain.publicKeyInfo == status.observation.installed?.publicKeyInfo
        guard let name = (isInstalled ? status.observation.installedKeyName : nil) ?? status.observation.keyName,
            let key = try slot.version(of: name, for: chain)
        else { return false }
        if name != status.site.name { chain.setKeyName(name) }
        let original = status.observation.newOriginal?.file
        chain.notes.isRestored = status.observation.storedChain == nil || original != nil ? nil : true
        try status.site.store?.write(chain, name: name, key: key, slot.kms())
        let action = original.map { "copied \(chain.summary), from \($0)" } ?? "restored \(chain.summary),"
        Output.note("\(status.site.name): \(action) to the chain file")
        return true
    }

    func canRenew(_ status: SiteStatus) -> Bool {
        let isBlocked = (status.isBroken || status.isUnused) && status.preventsRenewal && status.steps.isEmpty
        // The old key's failure is a reason for a move.
        return move != nil || (status.observation.keys != nil && !isBlocked)
    }

    /// Only the CA knows whether it wants an early renewal.
    private func asksCA(_ status: SiteStatus) -> Bool {
        guard options.ordersCertificates, !renewalDeadline.isOver, canRenew(status) else { return false }
        if status.observation.renewalFacts?.hasFailedCheck == true { return true }
        let last = status.observation.attempts
        let isStale = !(now - 3_600...now).contains(last.checkedAtCA)
        return status.steps.contains(.renew) || options.checksAll || last.hasRenewalFailed || isStale
    }

    /// Returns whether the site's status can have changed.
    private func renew(_ status: SiteStatus, _ slot: SlotView, at server: any Server) throws -> Bool {
        let site = status.site
        var settings = options.renewal
        if settings.names.isEmpty {
            // The chain may be lost, or be for a key that the KMS no longer has.
            let chain = status.observation.storedChain ?? status.observation.installed
            settings.names = chain?.names ?? site.hosts.filter(\.isCertifiable).map(AlternativeName.init(text:))
        }
        observer.record[site].checkedAtCA = now
        let renewal = Renewal(try server.renewalJob(for: site, by: observer, connect: slot.kms), settings)
        defer {
            let start = observer.record[site].caOutageStart ?? now
            observer.record[site].caOutageStart = renewal.advice.outage == nil ? nil : start
        }
        return try renewal.run() || status.state != .ok
    }
}

extension String {
    /// Whether a certificate can have this server name, unlike a regular expression or `localhost`.
    fileprivate var isCertifiable: Bool { contains(".") && HostName.parse(String(trimmingPrefix("*."))) != nil }
}
