// SPDX-License-Identifier: Apache-2.0
import CommandSupport
import KMSAdmin
import KMSChains
import KMSFleet

/// Tests without an order whether a renewer's next renewals can work, in its timer's environment.
package struct RenewerCheck {
    package private(set) var failures: [CommandFailure] = []
    package private(set) var warnings: [CommandFailure] = []
    /// What was tested.
    package let summary: String
    package let keys: Set<String>
    /// The keys whose last order, with today's names and settings, has succeeded.
    let provenKeys: Set<String>

    /// Throws what stops all of its renewals.
    package init(_ renewer: Renewer, _ timers: Timers) throws {
        let settings = renewer.settings
        if Timers.hasSystemd, Timers.isEnabled(RenewerTimer.name) {
            renewer.inherited = try Timers.environment(of: RenewerTimer.name)
        }
        try renewer.checkAccount()
        let plan = try RenewerPlan(renewer)
        try settings.checkCA(
            in: renewer.folder, inherited: renewer.inherited, optionsFile: SiteVariables.Unit.renewer.sharedFile)
        provenKeys = Set(plan.tasks.filter { $0.result?.isProven == true }.map(\.site.key))
        summary =
            "the renewer of \(settings.group) logs in, lego runs, and \(settings.acmeServer) responds;"
            + " an order has succeeded for \(provenKeys.count) of \(plan.tasks.count) sites"
        keys = Set(plan.tasks.map(\.site.key))
        if let stop = RenewalCheck.stoppedTimer(RenewerTimer.name, timers) {
            if settings.usesTimer == true { failures.append(stop) } else { warnings.append(stop) }
        }
        if LegoUser.isMissing {
            warnings.append(
                CommandFailure(.input, "lego runs as root", remedy: "Run: \(LegoUser.creation.joined(separator: " "))"))
        }
        for task in plan.tasks {
            do {
                try check(task, renewer.session.get())
            } catch var failure as CommandFailure where !failure.endsRun {
                failure.message = "\(task.site.title): \(failure.message)"
                failures.append(failure)
            }
        }
    }

    private mutating func check(_ task: RenewerPlan.Task, _ kms: any KeyManager) throws {
        let job = try task.job.get()
        let name = task.site.key
        try task.checkRecord(kms)
        guard let key = task.key, !kms.hasGenerated(key),
            let reason = try job.keyRule?.reasonToKeep(name, record: task.site.record, kms),
            warnings.last?.message != reason.message
        else { return }
        warnings.append(reason)
    }
}
