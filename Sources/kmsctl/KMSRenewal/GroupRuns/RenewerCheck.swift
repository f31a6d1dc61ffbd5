// SPDX-License-Identifier: Apache-2.0
import CommandSupport
import KMSAdmin
import KMSBackend
import KMSChains
import KMSClient
import KMSFleet
import KMSHealth
import KMSSupport

/// Tests without an order whether a renewer's next renewals can work, in its timer's environment.
package struct RenewerCheck {
    package private(set) var facts: MachineFacts = .init()
    /// What was tested; nil if lego or the CA has failed.
    package private(set) var summary: String?
    package let keys: Set<String>
    /// The last results with today's names and settings, by key.
    package private(set) var results: [String: RenewalResult] = [:]

    /// Throws what keeps the renewer from seeing its sites.
    package init(_ renewer: Renewer, _ timers: Timers) throws {
        let settings = renewer.settings
        renewer.inherited = try renewer.timersEnvironment()
        try renewer.checkAccount()
        let plan = try RenewerPlan(renewer)
        let record = RunRecord(path: RunRecord.path(of: renewer.folder))
        keys = Set(plan.tasks.map(\.site.key))
        for task in plan.tasks { results[task.site.key] = task.result }
        facts.add(record)
        facts.probe(renewer, isThorough: true)
        facts.probeAuthorities(
            ofKeys: plan.tasks.filter { $0.site.record?.issuer != nil }.map(\.site.key), renewer, isThorough: true)
        if facts.renewalObstacles.isEmpty, facts.caOutages.isEmpty {
            let acme = settings.email == nil ? "" : ", lego runs, and \(settings.acmeServer) responds"
            summary =
                "the renewer of \(settings.group) logs in\(acme);"
                + " an order has succeeded for \(results.values.count(where: \.isProven)) of \(plan.tasks.count) sites"
        }
        if Systemd.isRunning, !timers.isRunning(RenewerTimer.name) {
            let stop = CommandFailure(
                .input, "\(RenewerTimer.name) is not running", remedy: Timers.remedy(for: RenewerTimer.name))
            if settings.usesTimer == true {
                facts.renewalObstacles.append((nil, stop))
            } else {
                facts.renewalAdvice.append((nil, stop))
            }
        }
        for task in plan.tasks {
            do {
                let kms = try renewer.session.get()
                if let rotation = try task.rotation(renewer) {
                    facts.rotations += RotationRules.findings(try rotation.withReports(from: kms))
                }
                try check(task, kms)
            } catch let failure as CommandFailure where !failure.endsRun {
                facts.renewalObstacles.append((task.site.title, failure))
            }
        }
    }

    private mutating func check(_ task: RenewerPlan.Task, _ kms: any KeyManager) throws {
        try task.checkRecord(kms)
        guard let key = task.key, !kms.hasGenerated(key),
            let reason = try task.job.get().keyRule?.reasonToKeep(task.site.key, record: task.site.record, kms)
        else { return }
        facts.renewalAdvice.append((nil, reason))
    }
}

extension MachineFacts {
    /// Collects what concerns none of the renewer's single sites.
    ///
    /// - Parameter isThorough: whether to test lego, the CA and the KMS's certificate too.
    package mutating func probe(_ renewer: Renewer, isThorough: Bool) {
        probeDisk(of: renewer.folder.path)
        guard let slot = renewer.slot, let endpoint = slot.endpoints.first else { return }
        do {
            var login = try renewer.session.get().loginReport
            if renewer.settings.slot == nil {
                login?.warning?.remedy = "Run `kmsctl renewer setup --group \(renewer.settings.group.shellWord)`."
            }
            addLogin(login, at: endpoint)
            guard isThorough else { return }
            for endpoint in slot.endpoints { probeTLS(at: endpoint, of: slot) }
            let outage = try renewer.settings.checkCA(
                in: renewer.folder, inherited: renewer.timersEnvironment(),
                optionsFile: SiteVariables.Unit.renewer.sharedFile)
            if let outage { caOutages.append(outage) }
        } catch {
            renewalObstacles.append((nil, CommandFailure(error)))
        }
    }
}

extension Renewer {
    fileprivate func timersEnvironment() throws -> [String: String] {
        guard Systemd.isRunning, Timers.isEnabled(RenewerTimer.name) else { return inherited }
        return try Timers.environment(of: RenewerTimer.name)
    }
}
