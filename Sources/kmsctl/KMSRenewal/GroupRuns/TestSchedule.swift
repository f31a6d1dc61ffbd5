// SPDX-License-Identifier: Apache-2.0
import CommandSupport
import KMSChains
import KMSFleet

/// Chooses the unproven sites that one run of the renewer tests, well within the limits of CAs.
struct TestSchedule {
    /// Let's Encrypt allows an account 100 orders an hour. This rate tests 1,000 sites within a day.
    private static var maxPerHour: Int { 50 }
    private static var maxPerRun: Int { 5 }
    /// How long a first test waits for web servers, in seconds. One that is never adopted must not prevent it.
    private static var maxServerWait: Int64 { 3_600 }

    private(set) var keys: Set<String> = []
    /// See `RenewalResult.servers`.
    private(set) var servers: String = ""

    /// - Parameter isRequested: whether the operator has named these sites, which then wait only after repeated failures.
    init(_ tasks: [RenewerPlan.Task], _ renewer: Renewer, isRequested: Bool) throws {
        let unproven = tasks.filter { $0.result?.needsTest == true && !$0.need.isOrder }
        guard !unproven.isEmpty else { return }
        let group = try renewer.servers()
        let now = renewer.rules.now
        servers = try RenewalState.digest(group.answering(for: renewer.settings.account))
        guard !isRequested else {
            keys = Set(unproven.filter { $0.result?.backoff.nextOrder(at: now) ?? now <= now }.map(\.site.key))
            return
        }
        let paused = tasks.filter {
            ($0.result?.backoff.activePause(at: now) ?? $0.record.backoff.activePause(at: now)) != nil
        }
        let limitedCAs = Set(paused.map { renewer.server(of: $0.site.record) })
        let due = try unproven.filter { task in
            guard task.result?.isTestDue(at: now, servers: servers) == true else { return false }
            return try !limitedCAs.contains(renewer.server(of: task.site.record))
                && !Self.waits(task, for: group, renewer)
        }
        let recent = tasks.count { $0.record.lastResult?.wasTested(inHourBefore: now) == true }
        let count = min(Self.maxPerRun, max(0, Self.maxPerHour - recent))
        keys = Set(Self.byPriority(due).prefix(count).map(\.site.key))
    }

    /// Untested sites are first. Among them, each CA, profile and challenge gets its turn.
    private static func byPriority(_ tasks: [RenewerPlan.Task]) -> [RenewerPlan.Task] {
        var counts: [[String?]: Int64] = [:]
        let ranked = tasks.sorted { $0.site.chain.expiry < $1.site.chain.expiry }.map { task in
            let record = task.site.record
            let kind = [record?.acmeServer, record?.preferences.profile, record?.needsDNS?.description]
            counts[kind, default: 0] += 1
            return (task: task, rank: (task.result?.lastTest ?? .min, counts[kind, default: 0]))
        }
        return ranked.sorted { $0.rank < $1.rank }.map(\.task)
    }

    /// A challenge that reaches a server before its adoption would only count against the CA's limits.
    private static func waits(_ task: RenewerPlan.Task, for group: GroupServers, _ renewer: Renewer) throws -> Bool {
        let chain = task.site.chain
        guard task.site.record?.usesHTTPChallenge == true, let result = task.result else { return false }
        guard group.hasReports else { return renewer.needsSync(for: chain.siteNames, after: chain) }
        guard !group.allAnswer(for: renewer.settings.account) else { return false }
        let now = renewer.rules.now
        if let start = result.waitingSince { return (now - maxServerWait...now + 60).contains(start) }
        let job = try task.job.get()
        if !job.state.isBusy { try job.state.whileLocked { try job.changeResult { $0.waitingSince = now } } }
        return true
    }
}
