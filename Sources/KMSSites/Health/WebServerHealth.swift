// SPDX-License-Identifier: Apache-2.0
import CommandSupport
import FortanixAPI
import KMSAdmin
import KMSChains
import KMSClient
import KMSFleet
import KMSNginx

/// The findings about this machine's NGINX, with the module's credential.
struct WebServerHealth {
    let statuses: [SiteStatus]
    private let observer: Observer
    private let options: ConnectionOptions

    /// With more sites, `nginx -t` takes seconds. The last sync's result then counts, as long as it holds.
    private static var maxSitesForOwnTest: Int { 100 }

    /// Returns nil if NGINX has no TLS site.
    init?(_ nginx: LocalNginx, _ options: ConnectionOptions) throws {
        self.options = options
        observer = try Observer(SiteHost(nginx, options))
        observer.timers = Timers()
        statuses = observer.survey(observer.inventory.sites, milliseconds: 1_000).statuses
        if statuses.isEmpty { return nil }
    }

    /// - Parameter renewed: the keys whose renewer is visible from here.
    func findings(besides renewed: Set<String>) -> [Finding] {
        let check = RenewalCheck(observer.host)
        var found: [Finding] = []
        for status in statuses {
            let own = status.findings
            let failed = Set(own.filter { $0.level == .failure }.map(\.question))
            found += own
            if !failed.contains(.serving) { found.append(serving(status)) }
            guard !failed.contains(.renewal), !renewed.contains(status.site.key ?? "") else { continue }
            found.append(renewal(status, check))
        }
        if !found.contains(where: { $0.question == .restart && $0.level == .failure }) { found += restart() }
        let bySlot = Dictionary(grouping: statuses.filter(\.site.usesKMS)) { $0.site.slot ?? observer.host.firstSlot }
        for (label, own) in bySlot.sorted(by: { $0.key ?? "" < $1.key ?? "" }) {
            guard let slot = observer.slot(labeled: label) else { continue }
            found += failover(of: own, in: slot, labeled: label)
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
        guard site.usesKMS else { return Finding(.serving, .unknown, of: site.title, "the key is not in the KMS") }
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
        if observer.inventory.hasServerFile, EngineFile.missing(in: nginx) != nil {
            found.append(
                Finding(
                    .restart, .warning, "NGINX would not start if an upgrade removed the NGINX module",
                    remedy: "Run `kmsctl nginx adopt\(nginx.option)`."))
        }
        return found
    }

    private func failover(of own: [SiteStatus], in slot: SlotView, labeled label: String?) -> [Finding] {
        guard let target = try? options.asModule(slot: label).target(for: .module) else { return [] }
        let nodes = target.slot.endpoints.count > 1 ? target.slot.endpoints : []
        var found = nodes.map { node(target.at($0), named: $0, serving: own) }
        guard let fallback = slot.fallback else {
            return found.isEmpty ? [Finding(.failover, .ok, "no second KMS is configured")] : found
        }
        if let failure = fallback.loginFailure {
            found.append(Finding(.failover, .failure, fallback.unusable(because: failure)))
        } else if own.allSatisfy(\.observation.isInFallback) {
            found.append(Finding(.failover, .ok, "the fallback \"\(fallback.label)\" has every key"))
        } else {
            found.append(
                Finding(.failover, .unknown, "not every key was seen in the fallback", remedy: "Run `kmsctl doctor`."))
        }
        return found
    }

    private func node(_ target: Target, named address: String, serving own: [SiteStatus]) -> Finding {
        do {
            let kms = try OtherKMS(target, options)
            defer { kms.close() }
            func publicKeys(_ objects: [Sobject]) -> Set<[UInt8]?> {
                Set(objects.filter { $0.isPrivateKey && $0.canSign }.map(\.publicKeyInfo))
            }
            // A policy can name single keys.
            let listed = publicKeys((try? kms.inventory()) ?? [])
            let missing = try own.first { status in
                guard let name = status.site.key, let key = status.observation.installed?.publicKeyInfo else {
                    return false
                }
                return try !listed.contains(key) && !publicKeys(kms.objects(near: name)).contains(key)
            }
            guard let missing else { return Finding(.failover, .ok, of: address, "every key is there") }
            return Finding(
                .failover, .failure, of: address, "it cannot sign for \(missing.site.title)",
                remedy: "Refresh that node. `kmsctl doctor` lists all differences.")
        } catch {
            return Finding(.failover, .failure, of: address, error)
        }
    }
}
