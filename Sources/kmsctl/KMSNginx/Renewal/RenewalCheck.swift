// SPDX-License-Identifier: Apache-2.0
import CommandSupport
import FoundationEssentials
import KMSHealth
import KMSRenewal
import KMSServing

/// Tests without an order whether the next renewal can work: lego, the CA and the challenge, in the timer's environment.
package final class RenewalCheck {
    private struct Setup: Hashable {
        let server: String
        let stateDirectory: String
        let variables: [String: String]
    }

    private let renewer: ServerRenewer
    private let isTimed: Bool
    private lazy var environment: Result<[String: String], any Error> = Result {
        try isTimed ? Timers.environment(of: SyncTimer.name) : ProcessInfo.processInfo.environment
    }
    /// Sites with the same setup share one test.
    private var results: [Setup: Result<CAOutage?, any Error>] = [:]

    package init(_ nginx: LocalNginx, _ settings: MachineSettings) {
        renewer = ServerRenewer(nginx, settings)
        isTimed = nginx.isDefault && Systemd.isRunning && SyncTimer.isEnabled()
    }

    /// Returns a description of what was tested, or nil if it has added a problem to the facts.
    package func run(for site: InstalledSite, into facts: inout MachineFacts) -> String? {
        do {
            let (outage, summary) = try test(site)
            guard let outage else { return summary }
            if !facts.caOutages.contains(where: { $0.url == outage.url }) { facts.caOutages.append(outage) }
        } catch {
            facts.renewalObstacles.append((site.title, CommandFailure(error)))
        }
        return nil
    }

    /// Adds only what the site's last run has recorded.
    func addLastFailure(of site: InstalledSite, to facts: inout MachineFacts) {
        do {
            if let failure = try renewer.lastFailure(of: site) { throw failure }
        } catch {
            facts.renewalObstacles.append((site.title, CommandFailure(error)))
        }
    }

    private func test(_ site: InstalledSite) throws -> (outage: CAOutage?, summary: String) {
        let settings = try renewer.settings(of: site, inherited: environment.get())
        let setup = Setup(
            server: settings.options.server, stateDirectory: settings.stateDirectory,
            variables: settings.options.environment.variables)
        let result = results[setup] ?? Result { try settings.lego.outage(optionsFile: SyncTimer.optionsFile) }
        results[setup] = result
        let outage = try result.get()
        if let gap = renewer.challengeGap(of: site, hosts: site.entry?.hosts ?? []) { throw gap }
        if let failure = try renewer.lastFailure(of: site) { throw failure }
        return (
            outage,
            "lego runs and \(setup.server) responds, in the environment of \(isTimed ? SyncTimer.name : "this shell")"
        )
    }

}
