// SPDX-License-Identifier: Apache-2.0
import CommandSupport
import FortanixAPI
import KMSAdmin
import KMSChains
import KMSFleet
import KMSModel
import KMSSupport

/// One run of `kmsctl renewer run` for one group.
///
/// It has one thread. While it waits for a slow lego, it works on the next sites.
package final class RenewerRun {
    package struct Outcome {
        package enum Event {
            case unchanged, renewed
            /// A test order has succeeded.
            case tested
            /// The order waits until these web servers have synced.
            case waiting([String])
            case failed(CommandFailure)
        }

        package let key: String
        package var chain: CertificateChain?
        package var event: Event
        /// Why the last order failed, while the next one waits.
        var earlierFailure: String?
        /// The last result with today's names and settings.
        package var result: RenewalResult?
        /// What is left of a replacement of its key.
        package var rotation: [Finding] = []

        package var isProven: Bool { result?.isProven == true }

        package var title: String { chain?.names.first?.text ?? key }

        package var failure: CommandFailure? { if case .failed(let failure) = event { failure } else { nil } }
    }

    private let renewer: Renewer
    /// Keys or server names; empty for all sites.
    private let selection: [String]
    private let isForced: Bool
    private let onResult: (Outcome) -> Void
    private var queue: ArraySlice<RenewerPlan.Task> = []
    private var tests: TestSchedule?
    private var remainingChecks: Int = 0
    private var nextPlan: Deadline = Deadline(milliseconds: 0)
    /// The keys whose lego is running.
    private var running: Set<String> = []
    /// The latest result for each key, and the keys in the order of the plan.
    private var results: [String: Outcome] = [:]
    private var keys: [String] = []
    /// Whether the CA failed to respond, so that routine checks would only wait for it.
    private var unreachableCAs: Set<String> = []
    /// What has ended the work beside a slow order.
    private var interruption: (any Error)?

    private static var maxConcurrentOrders: Int { 8 }

    package var outcomes: [Outcome] { keys.compactMap { results[$0] } }

    /// - Parameter onResult: gets each site as soon as it is done.
    package init(_ renewer: Renewer, sites: [String], isForced: Bool, onResult: @escaping (Outcome) -> Void) {
        self.renewer = renewer
        selection = sites
        self.isForced = isForced
        self.onResult = onResult
    }

    package func run() throws {
        do {
            try plan()
            try work()
            if let interruption { throw interruption }
        } catch let failure as CommandFailure where !failure.endsRun {
            try? report(problem: failure.message)
            throw failure
        }
        // A report replaces the last one, so it must have every site.
        if selection.isEmpty { try report(problem: nil) }
    }

    /// Reports the recorded state after a command's order, so that the lists need not wait for the timer.
    package static func reportRecords(of renewer: Renewer) throws {
        guard try renewer.servers().hasReports else { return }
        let run = RenewerRun(renewer, sites: [], isForced: false) { _ in }
        let plan = try RenewerPlan(renewer)
        run.list(plan)
        for task in plan.tasks {
            var outcome = Outcome(key: task.site.key, chain: task.site.chain, event: .unchanged)
            outcome.result = task.result
            do {
                outcome.rotation = try task.rotation(renewer).map(RotationRules.findings) ?? []
                try task.checkRecord(renewer.session.get())
            } catch {
                outcome.event = .failed(CommandFailure(error))
            }
            run.finish(outcome)
        }
        try run.report(problem: nil)
    }

    private func plan() throws {
        nextPlan = Deadline(milliseconds: Int(FleetClock.reportInterval) * 1_000)
        let plan = try RenewerPlan(renewer, selection: selection, isForced: isForced)
        queue = plan.tasks.filter { !running.contains($0.site.key) }[...]
        tests = try TestSchedule(plan.tasks, renewer, isRequested: !selection.isEmpty)
        // Each site gets its advice within about four hours.
        remainingChecks = max(10, plan.tasks.count / 48)
        list(plan)
    }

    private func list(_ plan: RenewerPlan) {
        keys = plan.tasks.map(\.site.key) + plan.damaged.map(\.key)
        for (key, failure) in plan.damaged { finish(Outcome(key: key, event: .failed(failure))) }
    }

    private func work() throws {
        while interruption == nil, let task = queue.popFirst() {
            var outcome = Outcome(key: task.site.key, chain: task.site.chain, event: .unchanged)
            outcome.result = task.result
            results[outcome.key] = results[outcome.key] ?? outcome
            running.insert(outcome.key)
            defer { running.remove(outcome.key) }
            do {
                // A revocation that keeps failing must not let the certificate expire.
                let rotation = Result { try RotationTurn(task, renewer).take(findings: &outcome.rotation) }
                let renewal = Result { try perform(task, &outcome) }
                try rotation.get()
                try renewal.get()
            } catch let wait as ServersNotReady {
                outcome.event = .waiting(wait.servers)
            } catch {
                let failure = CommandFailure(error)
                if failure.endsRun { throw failure }
                outcome.event = .failed(failure)
                let last = try renewer.state(ofKey: outcome.key).read().lastResult
                if last?.failedStep == .order { outcome.earlierFailure = last?.failure?.message }
            }
            finish(outcome)
        }
    }

    /// The timer starts no second run, so this one also reports and looks for new work.
    private func workBesideSlowOrder() {
        guard interruption == nil, running.count < Self.maxConcurrentOrders else { return }
        do {
            try work()
            guard selection.isEmpty, nextPlan.isOver else { return }
            try report(problem: nil)
            try plan()
        } catch {
            interruption = error
        }
    }

    private func finish(_ outcome: Outcome) {
        onResult(outcome)
        if case .renewed? = results[outcome.key]?.event, case .unchanged = outcome.event { return }
        results[outcome.key] = outcome
    }

    private func perform(_ task: RenewerPlan.Task, _ outcome: inout Outcome) throws {
        var job = try task.job.get()
        job.acme?.whileWaiting = { [self] isSlow in if isSlow { workBesideSlowOrder() } }
        if task.site.record?.usesHTTPChallenge == true { job.serverWait = renewer.serverWait }
        let isChecked = needsRenewal(task)
        let isTested = tests?.keys.contains(task.site.key) == true
        if isChecked || isTested, selection.isEmpty, job.state.isBusy {
            throw ServersNotReady(servers: ["another command"])
        }
        if isChecked {
            var options = Renewal.Options()
            options.isForced = isForced
            options.newKey = try renewer.session.get().successor(ofKey: task.site.key)?.name
            let renewal = Renewal(job, options)
            defer { if renewal.advice.outage != nil { unreachableCAs.insert(renewer.server(of: task.site.record)) } }
            let isRenewed = try renewal.run()
            outcome.chain = renewal.current
            if isRenewed {
                outcome.event = .renewed
                outcome.result = try renewer.state(ofKey: outcome.key).read().lastResult
                return
            }
        }
        if isTested {
            do {
                _ = try job.test(servers: tests?.servers)
            } catch let failure as CommandFailure where !failure.endsRun {
                // The last result has the failure, unless that could not be written.
                if try job.lastFailure() == nil { throw failure }
            }
            outcome.event = .tested
        }
        let result = try isChecked || isTested ? job.lastResult(in: job.state.read()) : task.result
        outcome.result = result
        if let failure = result?.problem(ofSite: task.site.key.shellWord) { throw failure }
    }

    /// Whether the site gets a `Renewal`, which also asks the CA for advice, or says what blocks it.
    private func needsRenewal(_ task: RenewerPlan.Task) -> Bool {
        switch task.need {
        case .order, .blocked: return true
        case .nothing: return false
        case .askCA:
            remainingChecks -= 1
            return remainingChecks >= 0 && !unreachableCAs.contains(renewer.server(of: task.site.record))
        }
    }

    private func report(problem: String?) throws {
        var report: ServerReport = ServerReport(.renewer)
        let ordered: [Outcome] = outcomes.filter { $0.failure != nil } + outcomes.filter { $0.failure == nil }
        report.sites = ordered.prefix(ServerReport.maxSites).map { outcome in
            var cause: String? = outcome.failure.map {
                $0.code == .issuance ? outcome.earlierFailure ?? $0.message : $0.message
            }
            if case .waiting(let servers) = outcome.event { cause = "the order waits for \(Output.firstFew(servers))" }
            var site = ServerReport.Site(
                key: outcome.key, name: outcome.title, chain: outcome.chain,
                state: outcome.failure == nil ? "ok" : "failed", isFailure: outcome.failure != nil, cause: cause)
            if !outcome.isProven { site.isUnproven = true }
            site.provenAt = outcome.result?.provenAt
            return site
        }
        report.setFindings(
            outcomes.flatMap(\.rotation)
                + renewer.machineFindings(ofKeys: outcomes.filter { $0.chain?.notes.site?.issuer != nil }.map(\.key)))
        if let problem { report.addFailure(problem) }
        try renewer.session.get().send(report)
    }
}

extension CertificateChain {
    /// Whether its site still lacks its first certificate, or a name.
    package var awaitsCertificate: Bool { isPlaceholder || notes.site?.wantedNames != nil }
}
