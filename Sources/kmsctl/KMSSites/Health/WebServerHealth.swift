// SPDX-License-Identifier: Apache-2.0
import CommandSupport
import KMSAdmin
import KMSChains
import KMSClient
import KMSFleet
import KMSNginx
import OpenSSLCrypto

/// Runs the probes for this machine's NGINX, with the module's credential. Status and sync's report share them.
package struct WebServerHealth {
    let statuses: [SiteStatus]
    private let observer: Observer

    var nginx: LocalNginx { observer.inventory.nginx }
    private var now: Int64 { observer.host.rules.now }
    private var isLarge: Bool { statuses.count > StartTest.maxSitesForQuickTest }

    /// Returns nil if NGINX has no TLS site, and belongs to no group.
    init?(_ nginx: LocalNginx, _ timers: Timers, _ options: ConnectionOptions) throws {
        observer = try Observer(SiteHost(nginx, options))
        observer.timers = timers
        let sites = observer.inventory.sitesAndServices
        // A second would not cover a large server either. It gets a sample, beginning with the sites in trouble.
        statuses =
            observer.survey(sites, milliseconds: sites.count > StartTest.maxSitesForQuickTest ? 0 : 1_000).statuses
        if statuses.isEmpty, !observer.inventory.hasServerFile, observer.inventory.damagedServices.isEmpty {
            return nil
        }
    }

    package init(_ observer: Observer, statuses: [SiteStatus]) {
        self.observer = observer
        self.statuses = statuses
    }

    /// A block with one reverted line also appears as a site of its own.
    var distinctSites: [SiteStatus] {
        let reverted = Set(statuses.filter { $0.state == .reverted }.map(\.site.keyFile))
        guard !reverted.isEmpty else { return statuses }
        return statuses.filter {
            $0.site.isManaged || reverted.isDisjoint(with: [$0.site.keyFile, $0.site.certificateFile])
        }
    }

    private var slots: [(slot: SlotView, sites: [SiteStatus])] {
        var byLabel = Dictionary(grouping: statuses.filter(\.site.usesKMS)) { $0.site.slot ?? observer.host.firstSlot }
        if byLabel.isEmpty, observer.inventory.hasServerFile { byLabel[nil] = [] }
        return byLabel.sorted { $0.key ?? "" < $1.key ?? "" }.compactMap { label, sites in
            observer.slot(labeled: label).map { ($0, sites) }
        }
    }

    // MARK: Probes

    /// - Parameter isThorough: whether to run the probes that start programs, sign, or contact the CA.
    package func probe(isThorough: Bool) -> MachineFacts {
        var facts = probeNginx(isThorough: isThorough)
        if isThorough { facts.probeLoaders(observer.inventory) }
        if let failure = observer.formerKeys.failure { facts.failedProbes.append(failure) }
        facts.failedProbes += observer.inventory.damagedServices
        for (slot, sites) in slots { facts.probe(slot, serving: sites, nginx.configuration, isThorough: isThorough) }
        let renewed = statuses.filter { $0.site.isRenewedBySync && !$0.hasOwnFailure }
        guard !renewed.isEmpty else { return facts }
        let check = RenewalCheck(observer.host)
        if isThorough {
            for status in renewed { _ = check.run(for: status.site, into: &facts) }
        } else {
            for status in renewed where status.observation.lastRenewal?.failure != nil {
                check.addLastFailure(of: status.site, to: &facts)
            }
        }
        return facts
    }

    /// The probes that need no KMS.
    package func probeNginx(isThorough: Bool) -> MachineFacts {
        var facts = MachineFacts()
        let context = observer.host.rules.context
        facts.probeDisk(of: nginx.isAbsent ? Service.folder(nginx) : nginx.directory)
        facts.probeCertificateUses(observer.inventory, in: context)
        facts.probeCredentialFile(observer.inventory)
        facts.addIssuerDates(of: statuses, in: context)
        facts.probeReload(of: statuses, observer.inventory)
        if observer.isRunning { facts.probeAddresses(of: statuses, observer.inventory, isThorough: isThorough) }
        return facts
    }

    /// Whether it has sites in the KMS that no renewer's alarm covers.
    var needsOwnAlarm: Bool {
        guard nginx.isDefault, statuses.contains(where: \.site.usesKMS) else { return false }
        // Fortanix DSM keeps no reports.
        return !observer.groupSlots.contains { slot in
            (try? !slot.renewers().isEmpty && (slot.kms() as? AdminClient)?.isKmsd() != false) == true
        }
    }

    /// The original key files of the adopted sites.
    package var keyFileFindings: [Finding] {
        let files = statuses.flatMap { $0.site.entry?.edits ?? [] }.compactMap(AdoptedKeyFile.init)
        let remedy = "Run `kmsctl nginx delete-key-files\(nginx.option)`."
        return files.flatMap(\.keyPaths).unique.map {
            Finding(.keyOnDisk, of: $0, "this file still has a site's key", remedy: remedy)
        }
    }

    /// Returns nil if a site's state already says why NGINX would not start.
    package func testStart() -> Result<Void, CommandFailure>? {
        guard !nginx.isAbsent, !statuses.contains(where: \.preventsStart) else { return nil }
        let test = StartTest(inventory: observer.inventory, now: now)
        // On a large server, the last sync's result counts as long as it holds.
        return Result { _ = try test.run(after: isLarge ? observer.record.startTest : nil) }.mapError {
            CommandFailure($0)
        }
    }

    /// What each slot's kmsd says about its backups and its next start.
    package func kmsFindings() -> [Finding] {
        slots.flatMap { slot, _ in
            do {
                return try slot.kms().backupFindings(slot.objects())
            } catch {
                return [.unknown(.backup, "the KMS could not be asked: \(CommandFailure(error).message)")]
            }
        }
    }

    // MARK: The sites' answers

    /// - Parameter renewed: the keys whose renewer is visible from here.
    package func siteFindings(besides renewed: Set<String>) -> [Finding] {
        var found: [Finding] = []
        var proofs: [OrderProof] = []
        for status in distinctSites where !status.isCatchAll {
            let site = status.site
            let own = status.findings
            let failed = own.filter { $0.level == .failure }.map(\.question)
            found += own
            if !failed.contains(.serving), !status.isUnused, !status.observation.awaitsSwitch {
                found.append(serving(status))
            }
            if site.service != nil, status.observation.hasSigned, !own.contains(where: { $0.question == .restart }) {
                found.append(.ok(.restart, of: site.title, "its files are in place"))
            }
            if case .service(_, .some) = site.origin { continue }
            guard !failed.contains(.renewal), !renewed.contains(site.key ?? "") else { continue }
            if status.hasOwnFailure {
                found.append(.pending(.renewal, of: site.title, "another failure comes first"))
            } else if case .renewer(let renewer?) = site.renewedBy {
                found.append(
                    .unknown(.renewal, of: site.title, "not overdue, but only \(renewer.host) can test the renewal"))
            } else if !site.isRenewedBySync {
                found.append(.notRenewed(site.title))
            } else {
                let last = status.observation.lastRenewal
                proofs.append(OrderProof(site: site.title, isProven: last?.isProven == true, time: last?.provenAt))
            }
        }
        return found + OrderProof.findings(proofs)
    }

    /// The sites' answers that no handshake could make ok.
    var doubts: [Finding] {
        // Sites with the same issuers share a verification, which is slow.
        var trust: [[[UInt8]]: Bool] = [:]
        func isTrusted(_ chain: CertificateChain) -> Bool {
            let issuers = chain.issuers.isEmpty ? chain.der : chain.issuers.map(\.der)
            let result = trust[issuers] ?? observer.host.rules.trusts(chain)
            trust[issuers] = result
            return result
        }
        let sites = distinctSites.filter { $0.severity != .failure && !$0.isCatchAll }
        let warnings = sites.flatMap(\.findings).filter { $0.level == .warning && $0.question != .renewal }
        return warnings + sites.compactMap { doubt(about: $0, isTrusted: isTrusted) }
    }

    private func serving(_ status: SiteStatus) -> Finding {
        let isTrusted = { (chain: CertificateChain) in
            !status.observation.hasSigned || observer.host.rules.trusts(chain)
        }
        if let doubt = doubt(about: status, isTrusted: isTrusted) { return doubt }
        guard status.observation.hasSigned else {
            return .unknown(
                .serving, of: status.site.title, "no handshake was made",
                remedy: "Run `kmsctl \(status.site.service == nil ? "nginx check" : "service list")`.")
        }
        return .ok(.serving, of: status.site.title, "the KMS signed a handshake with a trusted chain")
    }

    private func doubt(about status: SiteStatus, isTrusted: (CertificateChain) -> Bool) -> Finding? {
        let site = status.site
        guard site.usesKMS else {
            return .unknown(
                .serving, of: site.title, "NGINX does not use the KMS for it",
                remedy: "To move the key into the KMS, see `kmsctl help nginx adopt`.")
        }
        guard !status.observation.isUnselectable else {
            return .unknown(
                .serving, of: site.title, "no local handshake can select its server block",
                remedy: "Give the block a server_name of its own, and a listen address of this machine.")
        }
        guard let chain = status.observation.installed, !isTrusted(chain) else { return nil }
        return .unknown(
            .serving, of: site.title, "the KMS signs, but this machine does not trust the chain",
            remedy: "Unless the CA is private, install its full chain, and not one from a staging CA.")
    }
}

extension SiteStatus {
    /// A test of the site's renewal would then often show only the effect.
    fileprivate var hasOwnFailure: Bool { (isBroken && state.row.question != .failover) || isUnused }
}
