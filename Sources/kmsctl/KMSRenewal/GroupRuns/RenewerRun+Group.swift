// SPDX-License-Identifier: Apache-2.0
import CommandSupport
import FortanixAPI
import KMSAdmin
import KMSChains
import KMSFleet
import KMSSupport

extension RenewerRun {
    /// The run of `kmsctl renewer run` for one group.
    ///
    /// - Parameters:
    ///   - sites: keys or server names; empty for all sites.
    ///   - onResult: gets each site as soon as it is done.
    package convenience init(
        _ renewer: Renewer, sites: [String], isForced: Bool, onResult: @escaping (Outcome) -> Void
    ) {
        self.init { try renewer.tasks(for: sites, isForced: isForced) }
        isRoutine = sites.isEmpty
        self.onResult = onResult
        report = renewer.report
    }

    /// Reports the recorded state after a command's order, so that the lists need not wait for the timer.
    package static func reportRecords(of renewer: Renewer) throws {
        guard try renewer.servers().hasReports else { return }
        let plan = try RenewerPlan(renewer)
        let outcomes = plan.tasks.map { task in
            var outcome = Outcome(key: task.site.key, chain: task.site.chain, event: .unchanged)
            outcome.result = task.result
            do {
                outcome.rotation = try task.rotation(renewer).map(RotationRules.findings) ?? []
                try task.checkRecord(renewer.session.get())
            } catch {
                outcome.event = .failed(CommandFailure(error))
            }
            return outcome
        }
        let damaged = plan.damaged.map { Outcome(key: $0.key, event: .failed($0.failure)) }
        try renewer.report(outcomes + damaged, problem: nil)
    }
}

extension Renewer {
    fileprivate func tasks(for selection: [String], isForced: Bool) throws -> [RenewalTask] {
        let plan = try RenewerPlan(self, selection: selection, isForced: isForced)
        let tests = try TestSchedule(plan.tasks, self, isRequested: !selection.isEmpty)
        let tasks = plan.tasks.map { [self] planned in
            let site = planned.site
            var task = RenewalTask(site.key, chain: site.chain, turn: planned.need.turn) { [self] in
                var job = try planned.job.get()
                if site.record?.usesHTTPChallenge == true { job.serverWait = serverWait }
                return job
            }
            task.options = { [self] in
                var options = Renewal.Options()
                options.isForced = isForced
                options.newKey = try session.get().pendingSuccessor(ofKey: site.key, site.chain)
                return options
            }
            task.result = planned.result
            if tests.keys.contains(site.key) { task.testedServers = tests.servers }
            task.rotate = { [self] in try RotationTurn(planned, self).take(findings: &$0) }
            return task
        }
        let damaged = plan.damaged.map { key, failure in RenewalTask(key, chain: nil, turn: .never) { throw failure } }
        return tasks + damaged
    }

    fileprivate func report(_ outcomes: [RenewerRun.Outcome], problem: String?) throws {
        var report = ServerReport(.renewer)
        let ordered = outcomes.filter { $0.failure != nil } + outcomes.filter { $0.failure == nil }
        report.sites = ordered.prefix(ServerReport.maxSites).map(\.row)
        report.setFindings(
            outcomes.flatMap(\.rotation)
                + machineFindings(ofKeys: outcomes.filter { $0.chain?.notes.site?.issuer != nil }.map(\.key)))
        if let problem { report.addFailure(problem) }
        try session.get().send(report)
    }
}

extension RenewerRun.Outcome {
    fileprivate var row: ServerReport.Site {
        var cause = failure.map { $0.code == .issuance ? earlierFailure ?? $0.message : $0.message }
        if case .waiting(let servers) = event { cause = "the order waits for \(Output.firstFew(servers))" }
        var site = ServerReport.Site(
            key: key, name: title, chain: chain, state: failure == nil ? "ok" : "failed", isFailure: failure != nil,
            cause: cause)
        if !isProven { site.isUnproven = true }
        site.provenAt = result?.provenAt
        return site
    }
}
