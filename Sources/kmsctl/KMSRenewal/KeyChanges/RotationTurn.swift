// SPDX-License-Identifier: Apache-2.0
import CommandSupport
import KMSAdmin
import KMSChains
import KMSFleet

/// What one run of the renewer does for the replaced keys of one site.
struct RotationTurn {
    private let task: RenewerPlan.Task
    private let renewer: Renewer

    /// The seconds after which a refused retirement is tried again.
    private static var retryInterval: Int64 { 6 * 3_600 }

    init(_ task: RenewerPlan.Task, _ renewer: Renewer) {
        self.task = task
        self.renewer = renewer
    }

    /// A site without a due step costs no request.
    ///
    /// - Parameter findings: gets what is left, also if a step fails.
    func take(findings: inout [Finding]) throws {
        guard let facts = try task.rotation(renewer) else { return }
        findings = RotationRules.findings(facts)
        let state = try renewer.state(ofKey: task.site.key)
        // A change on a standby would be lost.
        guard try !renewer.session.get().isAtFallbackNode, !state.isBusy else { return }
        switch RotationNeed.of(facts, for: .timer) {
        case .nothing, .certify:
            return
        case .retire:
            try retire(state)
        case .generate, .awaitServers, .awaitSync, .revoke:
            let run = try newRun()
            defer { findings = RotationRules.findings(run.facts) }
            _ = try run.advance()
            guard !run.revokedKeys.isEmpty else { return }
            Output.note("\(task.site.title): the stolen key is revoked")
        }
    }

    /// A key that the renewer may not change is left to status, so that it fails no renewal.
    private func retire(_ state: RenewalState) throws {
        let now = renewer.rules.now
        if let last = task.record.failedRetirement, (now - Self.retryInterval...now).contains(last.time) { return }
        var refusal: RenewalState.FailedRetirement?
        do {
            _ = try newRun().advance()
        } catch let failure as CommandFailure where !failure.endsRun {
            Output.note("warning: \(task.site.title): a replaced key was not retired: \(failure.message)")
            refusal = RenewalState.FailedRetirement(time: now, message: failure.message)
        }
        guard refusal != task.record.failedRetirement else { return }
        try state.whileLocked {
            var record = state.read()
            record.failedRetirement = refusal
            try state.write(record)
        }
    }

    private func newRun() throws -> RotationRun {
        try RotationRun(
            task.site, history: task.history, for: .timer, renewer: renewer, now: { renewer.rules.now },
            connect: renewer.session.get)
    }
}
