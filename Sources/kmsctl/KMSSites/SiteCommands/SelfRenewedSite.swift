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

/// A web server as the renewer of one of its sites. The chain is in its folder, and the command's credential changes the key.
package final class SelfRenewedSite: SiteRenewer, RotationAccess {
    package let rules: CertificateRules
    private let server: SelfRenewal
    private let installed: InstalledSite
    private let session: SharedSession

    package var syncWait: Int64 { Renewer.defaultSyncWait }
    package var actsAsRenewer: Bool { false }

    package init(_ site: InstalledSite, of server: SelfRenewal) throws {
        guard site.isRenewedBySync, let file = site.store?.chainFile else { throw site.notRenewedBySync }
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
        let machine = try server.machine(server.nginx)
        // The server's own credential signs in every KMS.
        guard let slot = Observer(machine).slot(of: installed) else {
            throw CommandFailure(.input, "this machine has no KMS settings")
        }
        return try LocalJobs(server.nginx, machine.settings).job(for: installed, connect: slot.kms)
    }

    package func rotatingRenewer(of site: StoredSite) -> (any SiteRenewer)? { self }

    package func certify(_ site: StoredSite, key: Sobject, _ wait: SiteWait) throws -> CertificateChain {
        var options = Renewal.Options()
        let name = try kms().name(of: key)
        options.newKey = name == site.key ? nil : name
        options.isForced = true
        if let failure = try server.sync(installed, options).compactMap(\.failure).first { throw failure }
        return try kms().current(site).chain
    }

    /// A timer's run may have stored the chain, and not deployed it yet.
    package func syncThisMachine(for site: StoredSite) -> Bool {
        let outcomes = (try? server.sync(installed, Renewal.Options())) ?? []
        return !outcomes.isEmpty
            && outcomes.allSatisfy { $0.failure == nil && !$0.status.observation.ignoresStoredChain }
            && outcomes.contains { $0.status.observation.hasSigned }
    }
}
