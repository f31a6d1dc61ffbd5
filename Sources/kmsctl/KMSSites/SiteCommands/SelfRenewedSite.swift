// SPDX-License-Identifier: Apache-2.0
import CommandSupport
import FortanixAPI
import KMSAdmin
import KMSChains
import KMSFleet
import KMSNginx
import KMSRenewal
import KMSServing
import KMSSupport

/// One site of a web server's own renewer, for `site rotate`. The command's credential changes the key.
package final class SelfRenewedSite: SiteRenewer, RotationAccess {
    package let rules: CertificateRules
    private let server: SelfRenewal
    private let installed: InstalledSite
    private let session: SharedSession

    package var syncWait: Int64 { Renewer.defaultSyncWait }
    package var actsAsRenewer: Bool { false }
    package var keepsKeyType: Bool { installed.renewal?.inherited?.preferences.keepsKeyType == true }

    package init(_ site: InstalledSite, of server: SelfRenewal) throws {
        guard site.isSelfRenewed, let file = site.store?.chainFile else { throw site.notSelfRenewed }
        self.server = server
        installed = site
        rules = try CertificateRules()
        session = SharedSession {
            let kms = try server.connect(for: site)
            kms.chainFolder = ChainFolder(Path.parent(of: file), named: [site.key ?? site.name: file])
            return kms
        }
    }

    package func kms() throws -> any KeyManager { try session.get() }

    /// The site with its chain file, which a sync has repaired if it was lost.
    package func stored() throws -> StoredSite {
        if (try? installed.store?.readFile()) == nil { _ = try server.sync(installed, Renewal.Options()) }
        let kms = try kms()
        let name = installed.key ?? installed.name
        let chain = try ChainStore(file: nil).current(name, kms)
        let key = try kms.key(chain.keyName ?? name)
        return try kms.current(StoredSite(key: name, groupID: key.groupID, chain: chain, storedAt: nil))
    }

    /// A sync can have moved the site to another key.
    package func state(ofKey key: String) throws -> RenewalState {
        let entry = try SiteList(inDirectory: server.nginx.directory).sites.first { $0.name == installed.name }
        return try (entry.map { InstalledSite($0, in: server.nginx.directory) } ?? installed).renewalState
    }

    package func job(forKey key: String, _ chain: CertificateChain, orders: Bool) throws -> RenewalJob {
        try server.job(for: installed, server.nginx)
    }

    package func rotatingRenewer(of site: StoredSite) -> (any SiteRenewer)? { self }

    package func hasTwin(_ site: StoredSite) -> Bool { server.uses.hasTwin(installed.certificateFile) }

    package func pins(_ site: StoredSite, isImported: Bool) -> Bool {
        installed.renewal?.inherited?.preferences.pinsKey == true
    }

    package func servers(of site: StoredSite) -> [KeyTypeRule.Server]? {
        let unfit = server.uses.unfitFamilies(of: installed.certificateFile, with: site.chain)
        return [(ServerReport.hostName, KeyTypeRule.families(without: unfit))]
    }

    package func certify(_ site: StoredSite, key: Sobject, _ wait: SiteWait) throws -> CertificateChain {
        var options = Renewal.Options()
        let name = try kms().name(of: key)
        options.newKey = name == site.key ? nil : name
        options.isForced = true
        if let failure = try server.sync(installed, options).compactMap(\.failure).first { throw failure }
        return try kms().current(site).chain
    }

    /// A server that loses its folder starts with the chain in the KMS, so that must exist, and not be a stolen key's.
    private func repairStoredChain() {
        do {
            guard let chain = try installed.store?.readFile(), let own = installed.entry?.record else { return }
            let name = installed.key ?? installed.name
            let state = try state(ofKey: name)
            guard chain.keyName ?? name == name, !state.isConfirmedStolen(publicKey: chain.publicKeyDigest) else {
                return
            }
            try server.connect(for: installed).closing { kms in
                guard kms.storesChains, let key = try kms.version(ofKey: name, for: chain) else { return }
                let old = try kms.chain(ofKey: name)
                if let old,
                    old.notes.site?.renewal != .server || !state.isConfirmedStolen(publicKey: old.publicKeyDigest)
                {
                    return
                }
                var stored = try CertificateChain(chain.leaf, candidates: chain.certificates, in: rules.context)
                stored.notes.site = old?.notes.site ?? own
                try ChainStore(file: nil).write(stored, name: name, key: key, kms)
            }
        } catch {
            Output.note("warning: the KMS has no usable certificate of this site. \(CommandFailure(error).sentence)")
        }
    }

    /// A timer's run may have stored the chain, and not deployed it yet.
    package func syncThisMachine(for site: StoredSite) -> Bool {
        repairStoredChain()
        let outcomes = (try? server.sync(installed, Renewal.Options())) ?? []
        return !outcomes.isEmpty
            && outcomes.allSatisfy { $0.failure == nil && !$0.status.observation.ignoresStoredChain }
            && outcomes.contains { $0.status.observation.hasSigned }
    }
}
