// SPDX-License-Identifier: Apache-2.0
import CommandSupport
import KMSChains
import KMSFleet
import KMSModel
import KMSSupport
import OpenSSLCrypto

/// One run of the renewer, for a group's sites or for a web server's own.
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
        /// Nil unless the site has had its `Renewal`.
        package var advice: RenewalAdvice?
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

    /// Whether it is a timer's run of all sites, which leaves a busy one to the next run.
    var isRoutine: Bool = false
    /// Gets each site as soon as it is done.
    var onResult: (Outcome) -> Void = { _ in }
    var report: ([Outcome], _ problem: String?) throws -> Void = { _, _ in }

    private let makePlan: () throws -> [RenewalTask]
    private var queue: ArraySlice<RenewalTask> = []
    private var remainingChecks: Int = 0
    private var nextPlan: Deadline = Deadline(milliseconds: 0)
    /// The sites whose lego is running.
    private var running: Set<String> = []
    /// The latest result for each site, and their names in the order of the plan.
    private var results: [String: Outcome] = [:]
    private var names: [String] = []
    /// The CAs that failed to respond, so that routine checks would only wait for them.
    private var unreachableCAs: Set<String?> = []
    /// What has ended the work beside a slow order.
    private var interruption: (any Error)?

    private static var maxConcurrentOrders: Int { 8 }

    package var outcomes: [Outcome] { names.compactMap { results[$0] } }

    /// - Parameter plan: returns the most urgent site first.
    package init(plan: @escaping () throws -> [RenewalTask]) { makePlan = plan }

    package func run() throws {
        do {
            try plan()
            try work()
            if let interruption { throw interruption }
        } catch let failure as CommandFailure where !failure.endsRun {
            try? report(outcomes, failure.message)
            throw failure
        }
        // A report replaces the last one, so it must have every site.
        if isRoutine { try report(outcomes, nil) }
    }

    private func plan() throws {
        nextPlan = Deadline(milliseconds: Int(FleetClock.reportInterval) * 1_000)
        let tasks = try makePlan()
        names = tasks.map(\.name)
        queue = tasks.filter { !running.contains($0.name) }[...]
        // Each site gets its advice within about four hours.
        remainingChecks = max(10, tasks.count / 48)
    }

    private func work() throws {
        while interruption == nil, let task = queue.popFirst() {
            var outcome = Outcome(key: task.name, chain: task.chain, event: .unchanged)
            outcome.result = task.result
            results[task.name] = results[task.name] ?? outcome
            running.insert(task.name)
            defer { running.remove(task.name) }
            do {
                // A revocation that keeps failing must not let the certificate expire.
                let rotation = Result { try task.rotate(&outcome.rotation) }
                let renewal = Result { try perform(task, &outcome) }
                try rotation.get()
                try renewal.get()
            } catch let wait as ServersNotReady {
                outcome.event = .waiting(wait.servers)
            } catch {
                let failure = CommandFailure(error)
                outcome.event = .failed(failure)
                guard !failure.endsRun else {
                    results[task.name] = outcome
                    throw failure
                }
                let last = try? task.job().state.read().lastResult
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
            guard isRoutine, nextPlan.isOver else { return }
            try report(outcomes, nil)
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

    private func perform(_ task: RenewalTask, _ outcome: inout Outcome) throws {
        var job = try task.job()
        if job.state.hasOwnLock { job.acme?.whileWaiting = { [self] isSlow in if isSlow { workBesideSlowOrder() } } }
        let isChecked = takes(task.turn, at: job.acme?.options.server)
        let isWorkedOn = isChecked || task.testedServers != nil
        if isWorkedOn, isRoutine, job.state.isBusy { throw ServersNotReady(servers: ["another command"]) }
        if isChecked, let options = try task.options(), try renew(job, options, &outcome) { return }
        if let servers = task.testedServers {
            do {
                _ = try job.test(servers: servers)
            } catch let failure as CommandFailure where !failure.endsRun {
                // The last result has the failure, unless that could not be written.
                if try job.lastFailure() == nil { throw failure }
            }
            outcome.event = .tested
        }
        guard task.result != nil else { return }
        if isWorkedOn { outcome.result = try job.lastResult(in: job.state.read()) }
        if let failure = outcome.result?.problem(ofSite: task.name.shellWord) { throw failure }
    }

    /// Returns whether a new certificate was stored.
    private func renew(_ job: RenewalJob, _ options: Renewal.Options, _ outcome: inout Outcome) throws -> Bool {
        let renewal = Renewal(job, options)
        defer {
            outcome.advice = renewal.advice
            if renewal.advice.outage != nil { unreachableCAs.insert(job.acme?.options.server) }
        }
        let isRenewed = try renewal.run()
        outcome.chain = renewal.current
        guard isRenewed else { return false }
        outcome.event = .renewed
        outcome.result = job.state.read().lastResult
        return true
    }

    private func takes(_ turn: RenewalTask.Turn, at server: String?) -> Bool {
        guard turn == .routine else { return turn == .now }
        remainingChecks -= 1
        return remainingChecks >= 0 && !unreachableCAs.contains(server)
    }
}
