// SPDX-License-Identifier: Apache-2.0
import KMSFleet
import KMSSites
import Testing

struct MachineViewsTests {
    private let direct = Finding(.renewalBlocked, of: "a", "seen now")

    @Test func aReportIsLeftOutOnlyIfStatusHasSeenItsCause() {
        var views = MachineViews()
        views.reportedSites = ["a", "b"].map { (site: String) in
            Finding(.renewalFailed, of: site, "reported for " + site)
        }
        views.reportedRenewers = [
            Finding(.runFailed, of: "kms", "failed"), Finding(.renewerSilent, of: "kms", "silent"),
        ]
        #expect(views.findings.count == 4)
        views.direct = [direct, Finding(.runFailedRecently, of: "run", "failed recently")]
        #expect(views.findings.map(\.detail) == ["seen now", "reported for b", "silent"])
    }

    @Test func anAdministratorsViewOfTheBackupReplacesAllButFailures() {
        var views = MachineViews()
        views.partialKMS = [.ok(.backup, "some keys"), Finding(.backupFailed, "failed")]
        #expect(views.findings.count == 2)
        views.wholeKMS = [Finding(.backupPending, "all keys")]
        views.units = [Finding(.backupFailed, "the unit has failed")]
        #expect(views.findings.map(\.detail) == ["all keys", "failed", "the unit has failed"])
    }
}
