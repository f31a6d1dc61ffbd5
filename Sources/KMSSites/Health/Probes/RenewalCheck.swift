// SPDX-License-Identifier: Apache-2.0
import CommandSupport
import FoundationEssentials
import KMSNginx

/// Tests without an order whether the next renewal can work: lego, the CA and the challenge, in the timer's environment.
package final class RenewalCheck {
    private struct Setup: Hashable {
        let server: String
        let stateDirectory: String
        let variables: [String: String]
    }

    private let jobs: LocalJobs
    private let usesSyncTimer: Bool
    private var environments: [String: [String: String]] = [:]
    /// Sites with the same setup share one test.
    private var results: [Setup: Result<Void, any Error>] = [:]

    package init(_ host: SiteHost) {
        jobs = LocalJobs(host)
        usesSyncTimer = host.nginx.isDefault
    }

    /// Returns a description of what was tested.
    package func run(for site: Site, timer: String) throws -> String {
        let isTimed = (usesSyncTimer || !site.isRenewedBySync) && Timers.hasSystemd && Timers.isEnabled(timer)
        let inherited =
            try environments[timer] ?? (isTimed ? Timers.environment(of: timer) : ProcessInfo.processInfo.environment)
        environments[timer] = inherited
        let settings = try jobs.settings(of: site, inherited: inherited)
        let setup = Setup(
            server: settings.options.server, stateDirectory: settings.stateDirectory,
            variables: settings.options.environment.variables)
        let file = site.isRenewedBySync ? SyncTimer.optionsFile : "the unit's options file"
        let result = results[setup] ?? Result { try Self.test(settings.lego, optionsFile: file) }
        results[setup] = result
        try result.get()
        if let gap = jobs.challengeGap(of: site, hosts: site.entry?.hosts ?? []) { throw gap }
        if let failure = try jobs.lastFailure(of: site) { throw failure }
        return "lego runs and \(setup.server) responds, in the environment of \(isTimed ? timer : "this shell")"
    }

    /// Why nothing may renew a site that this machine does not serve.
    package static func stoppedTimer(_ timer: String, _ timers: Timers) -> CommandFailure? {
        guard Timers.hasSystemd, !timers.isRunning(timer) else { return nil }
        return CommandFailure(.input, "\(timer) is not running", remedy: Timers.remedy(for: timer))
    }

    static func test(_ lego: Lego, optionsFile: String) throws {
        try lego.checkInstallation()
        guard let outage = lego.advice(on: nil).outage else { return }
        throw CommandFailure(
            .issuance, "the renewal cannot reach its CA \(lego.server): \(outage)",
            remedy:
                "If the CA needs a proxy or a CA certificate, set https_proxy or LEGO_CA_CERTIFICATES in \(optionsFile)."
        )
    }
}
