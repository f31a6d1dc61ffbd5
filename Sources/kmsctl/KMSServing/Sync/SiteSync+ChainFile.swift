// SPDX-License-Identifier: Apache-2.0
import CommandSupport
import KMSAdmin
import KMSChains
import KMSFleet
import KMSSupport
import OpenSSLCrypto

extension SiteSync {
    /// Gives a self-renewed site's chain file a certificate that saves an order.
    func restoreChainFile(of outcome: Outcome) {
        guard let slot = observer.slot(of: outcome.site) else { return }
        do {
            guard try restore(outcome.status, slot) else { return }
        } catch {
            slot.notice(CommandFailure(error))
            fail(outcome, at: .restore, CommandFailure(error))
        }
        observeAgain(outcome)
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

}
