// SPDX-License-Identifier: Apache-2.0
import CommandSupport
import KMSAdmin
import KMSFleet

/// The machine's reports to each slot's KMS. Its state keeps the last ones.
extension Machine {
    var lastReports: [SyncState.Report] { (state.reports ?? []).filter { $0.instance == instance } }

    package func send(_ report: ServerReport, toSlot label: String?, _ kms: Connect) {
        state.reports =
            lastReports.filter { $0.slot != label } + [.init(slot: label, instance: instance, content: report)]
        do {
            try kms().send(report)
        } catch {
            Output.note("warning: the KMS has no report of this run. \(CommandFailure(error).sentence)")
        }
    }

    /// Adds a failure that has ended a run to the last reports.
    package func report(_ failure: Finding) {
        resend { $0.setFindings([failure] + ($0.findings ?? [])) }
    }

    /// Reports that the machine no longer serves these sites. No sync may be left to do that.
    package func withdraw(where isGone: (ServerReport.Site) -> Bool) {
        resend { report in
            let names = report.sites.filter(isGone).map(\.name)
            report.sites.removeAll(where: isGone)
            report.findings?.removeAll { $0.parts?.allSatisfy(names.contains) == true }
        }
    }

    private func resend(_ change: (inout ServerReport) -> Void) {
        for var last in lastReports {
            guard let session = settings.session?(last.slot) else { return }
            change(&last.content)
            withExtendedLifetime(session) { send(last.content, toSlot: last.slot, session.get) }
        }
    }

    /// Completes a command that has removed sites. These are all that are left.
    package func forgetSites(besides remaining: [InstalledSite]) throws {
        var formerKeys = FormerKeys(self)
        if unreadable.isEmpty { try formerKeys.keep(forSites: remaining) }
        state.keep(remaining, andSitesOf: unreadable.filter(\.hasSites).map(\.name))
        if state.isEmpty { state.run = nil }
        try state.save(withMetricsOf: remaining)
    }
}
