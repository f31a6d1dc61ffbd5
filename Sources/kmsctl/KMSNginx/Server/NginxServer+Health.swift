// SPDX-License-Identifier: Apache-2.0
import CommandSupport
import KMSChains
import KMSClient
import KMSFleet
import KMSHealth
import KMSRenewal
import KMSServing

extension NginxServer {
    /// Whether it has a key that may be in the KMS, be that adopted or not.
    private var usesKMS: Bool { installations.contains(where: \.usesKMS) }

    package func findings(about statuses: [SiteStatus], by observer: Observer, isThorough: Bool) -> [Finding] {
        var facts = NginxFacts()
        facts.probeCertificateUses(inventory, in: observer.host.rules.context)
        // The sites fail for settings that cannot be loaded.
        if usesKMS, let settings = try? ModuleSettings.load() {
            facts.probeCredentialFiles(of: settings, nginx.configuration)
        }
        facts.probeReload(of: statuses, inventory)
        if isThorough, isRunning { facts.probeOtherAddresses(of: statuses, inventory) }
        return facts.findings(at: observer.host.rules.now)
    }

    package func findings(about slot: Configuration.Slot, at now: Int64) -> [Finding] {
        guard usesKMS || isAdopted else { return [] }
        var facts = NginxFacts()
        facts.probeTokenFile(of: slot, nginx.configuration)
        return facts.findings(at: now)
    }

    package var accessFindings: [Finding] {
        let files = installations.flatMap { $0.entry?.edits ?? [] }.compactMap(AdoptedKeyFile.init)
        let remedy = "Run `kmsctl nginx delete-key-files\(nginx.option)`."
        return files.flatMap(\.keyPaths).unique.map {
            Finding(.keyOnDisk, of: $0, "this file still has a site's key", remedy: remedy)
        }
    }

    package func probeUpkeep(
        of statuses: [SiteStatus], by observer: Observer, isThorough: Bool, into facts: inout MachineFacts
    ) {
        var own = NginxFacts()
        if isThorough { own.probeLoaders(inventory) }
        if usesKMS, let settings = try? ModuleSettings.load() { own.probeSettings(settings, nginx.configuration) }
        facts.servers += own.findings(at: observer.host.rules.now)
        let renewed = statuses.filter { $0.site.isSelfRenewed && !$0.hasOwnFailure }
        guard !renewed.isEmpty else { return }
        let check = RenewalCheck(nginx, observer.host)
        for status in renewed {
            if isThorough {
                _ = check.run(for: status.site, into: &facts)
            } else if status.observation.lastRenewal?.failure != nil {
                check.addLastFailure(of: status.site, to: &facts)
            }
        }
    }

    package func testStart(after last: SyncState.Pass?, hasJustPassed: Bool, at now: Int64) throws -> SyncState.Pass? {
        guard nginx.program != nil else { return nil }
        let test = StartTest(inventory: inventory, now: now)
        return try hasJustPassed ? test.pass() : test.run(after: last)
    }
}
