// SPDX-License-Identifier: Apache-2.0
import CommandSupport
import KMSChains
import KMSFleet
import KMSHealth
import KMSModel

extension Renewer {
    /// The findings about this machine and the CAs of these keys, for the renewer's report.
    func machineFindings(ofKeys keys: [String]) -> [Finding] {
        let path = RunRecord.path(of: folder)
        var record = RunRecord(path: path)
        defer { record.save(to: path) }
        let isThorough = record.needsThoroughProbes(at: rules.now)
        var facts = MachineFacts()
        facts.probe(self, isThorough: isThorough)
        facts.probeAuthorities(ofKeys: keys, self, isThorough: isThorough)
        if folder.path.hasPrefix(RenewerFolder.defaultDirectory + "/") {
            facts.probeUnits(Timers(), servers: [], lastRuns: MachineFacts.selfReportingJobs, at: rules.now)
        }
        return record.judge(facts, isThorough: isThorough, at: rules.now)
    }
}

extension RenewerFolder {
    /// Records for status how a run of all sites has ended. Each site's own result is in the site's record.
    package func recordRun(failure: CommandFailure?, state: String?) {
        let path = RunRecord.path(of: self)
        var record = RunRecord(path: path)
        record.end(RenewerTimer.command(state: state), with: failure, isRechecked: true, at: Timestamp.now.seconds)
        record.save(to: path)
    }
}

extension RunRecord {
    package static func path(of folder: RenewerFolder) -> String { folder.path + "/kmsctl-renew/last-run" }
}
