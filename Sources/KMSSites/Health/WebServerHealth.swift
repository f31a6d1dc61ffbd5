// SPDX-License-Identifier: Apache-2.0
import CommandSupport
import FortanixAPI
import KMSAdmin
import KMSChains
import KMSClient
import KMSFleet
import KMSNginx

/// The findings about this machine's NGINX, with the module's credential.
package struct WebServerHealth {
    let statuses: [SiteStatus]
    private let observer: Observer

    /// With more sites, `nginx -t` takes seconds. The last sync's result then counts, as long as it holds.
    private static var maxSitesForOwnTest: Int { 100 }

    /// Returns nil if NGINX has no TLS site.
    init?(_ nginx: LocalNginx, _ options: ConnectionOptions) throws {
        observer = try Observer(SiteHost(nginx, options))
        observer.timers = Timers()
        let sites = observer.inventory.sites
        // A second would not cover a large server either. It gets a sample, beginning with the sites in trouble.
        statuses = observer.survey(sites, milliseconds: sites.count > Self.maxSitesForOwnTest ? 0 : 1_000).statuses
        if statuses.isEmpty { return nil }
    }

    package init(_ observer: Observer, statuses: [SiteStatus]) {
        self.observer = observer
        self.statuses = statuses
    }

    /// - Parameter renewed: the keys whose renewer is visible from here.
    func findings(besides renewed: Set<String>) -> [Finding] {
        let check = RenewalCheck(observer.host)
        var found: [Finding] = []
        // A block with one reverted line also appears as a site of its own.
        let reverted = Set(statuses.filter { $0.state == .reverted }.map(\.site.keyFile))
        for status in statuses
        where status.site.isManaged || reverted.isDisjoint(with: [status.site.keyFile, status.site.certificateFile]) {
            let own = status.findings
            let failed = Set(own.filter { $0.level == .failure }.map(\.question))
            found += own
            if !failed.contains(.serving) { found.append(serving(status)) }
            guard !failed.contains(.renewal), !renewed.contains(status.site.key ?? "") else { continue }
            found.append(renewal(status, check))
        }
        return found + machineFindings() + lostModule
    }

    /// The provider keeps the sites up, so nothing else shows the loss.
    private var lostModule: [Finding] {
        let nginx = observer.host.nginx
        guard !nginx.hasModule, !observer.inventory.isAdoptedWithoutModule, ProviderFile.installed(in: nginx) != nil
        else { return [] }
        return [
            Finding(
                .serving, .warning, "NGINX does not load the NGINX module, so each signature blocks a worker",
                remedy: NginxProgram.moduleRemedy)
        ]
    }

    /// The findings that concern no single site.
    package func machineFindings() -> [Finding] {
        let knowsObstacle = statuses.contains { $0.severity == .failure && $0.state.question == .restart }
        var found = knowsObstacle ? [] : restart()
        let bySlot = Dictionary(grouping: statuses.filter(\.site.usesKMS)) { $0.site.slot ?? observer.host.firstSlot }
        for (label, own) in bySlot.sorted(by: { $0.key ?? "" < $1.key ?? "" }) {
            guard let slot = observer.slot(labeled: label) else { continue }
            found += failover(of: own, in: slot)
            do {
                found += try slot.kms().backupFindings(slot.objects())
            } catch {
                found.append(Finding(.backup, .unknown, "the KMS could not be asked"))
            }
        }
        return found
    }

    private func serving(_ status: SiteStatus) -> Finding {
        let site = status.site
        guard site.usesKMS else {
            return Finding(
                .serving, .unknown, of: site.title, "NGINX does not use the KMS for it",
                remedy: "To move its key there, see `kmsctl help nginx adopt`.")
        }
        guard status.observation.hasSigned, let chain = status.observation.installed else {
            return Finding(
                .serving, .unknown, of: site.title, "no handshake was made", remedy: "Run `kmsctl nginx check`.")
        }
        guard observer.host.rules.trusts(chain) else {
            return Finding(
                .serving, .unknown, of: site.title, "the KMS signs, but this machine does not trust the chain",
                remedy: "Unless the CA is private, install its full chain, and not one from a staging CA.")
        }
        return Finding(.serving, .ok, of: site.title, "the KMS signed a handshake with a trusted chain")
    }

    private func renewal(_ status: SiteStatus, _ check: RenewalCheck) -> Finding {
        let site = status.site
        guard status.severity != .failure || status.state.question == .failover else {
            return Finding(.renewal, .unknown, of: site.title, "another failure comes first")
        }
        if case .renewer(let renewer?) = site.renewedBy {
            return Finding(
                .renewal, .unknown, of: site.title, "not overdue, but only \(renewer.host) can test the renewal")
        }
        guard let timer = site.timer else { return .notRenewed(site.title) }
        do {
            _ = try check.run(for: site, timer: timer)
            return Finding(.renewal, .ok, of: site.title, "lego runs, and the CA responds")
        } catch {
            return Finding(.renewal, .failure, of: site.title, error)
        }
    }

    private func restart() -> [Finding] {
        let nginx = observer.host.nginx
        do {
            let last = statuses.count > Self.maxSitesForOwnTest ? observer.record.startTest : nil
            _ = try StartTest(inventory: observer.inventory, now: observer.host.rules.now).run(after: last)
        } catch {
            return [Finding(.restart, .failure, error)]
        }
        var found = [Finding(.restart, .ok, "NGINX passes its test")]
        // A cluster manager may start NGINX.
        if nginx.isDefault { found += Finding.autostart(of: "nginx", .warning) }
        if observer.inventory.hasServerFile, nginx.hasModule, (try? LoaderSetup(nginx))?.file != nil {
            found.append(
                Finding(
                    .restart, .warning, "NGINX would not start if an upgrade removed the NGINX module",
                    remedy: "Run `kmsctl nginx adopt\(nginx.option)`."))
        }
        return found
    }

    private func failover(of own: [SiteStatus], in slot: SlotView) -> [Finding] {
        guard slot.access != nil else { return [] }
        let checks = SecondKMSCheck.all(of: slot, serving: own, kinds: [.standby, .node])
        guard !checks.isEmpty else { return [Finding(.failover, .ok, "no second KMS is configured")] }
        let readyNodes = checks.count { $0.kind == .node && $0.failure == nil }
        return checks.map { check in
            if let failure = check.failure {
                let hasSpare = check.kind == .node && readyNodes > 1
                return Finding(.failover, hasSpare ? .warning : .failure, of: check.endpoint, failure)
            }
            guard check.kind != .fallback || own.allSatisfy(\.observation.isInFallback) else {
                return Finding(
                    .failover, .unknown, "not every key was seen in the fallback", remedy: "Run `kmsctl doctor`.")
            }
            return Finding(.failover, .ok, of: check.endpoint, "it accepts this server, and has its keys")
        }
    }
}
