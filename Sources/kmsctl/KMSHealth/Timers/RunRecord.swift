// SPDX-License-Identifier: Apache-2.0
import CommandSupport
import FoundationEssentials
import KMSFleet
import KMSSupport

/// What the runs of sync, or of a renewer, leave for status and for each other.
package struct RunRecord: Codable {
    /// When the last run ended.
    package private(set) var time: Int64?
    package private(set) var failure: FailedRun?
    /// See `MachineFacts.outageStarts`.
    private(set) var outageStarts: [String: Int64] = [:]
    /// When the costly probes last found no problem.
    private var lastThoroughPass: Int64?

    package init() {}

    /// The next run replaces a damaged record. Until then, systemd still knows whether the last one has failed.
    package init(path: String) {
        if let saved = try? JSONDecoder().decode(Self.self, from: Data(GivenFile(path: path).bytes)) { self = saved }
    }

    /// A full disk must not keep the run from reporting it.
    package func save(to path: String) {
        do {
            try PrivateFile.makeFolder(of: path)
            try PrivateFile.replace(path, with: Array(JSONEncoder().encode(self)), mode: 0o600)
        } catch {
            Output.noteOnce("warning: \(CommandFailure(error).sentence)")
        }
    }

    /// The costly probes run hourly, and in each run while there is a problem.
    package func needsThoroughProbes(at now: Int64) -> Bool {
        guard let lastThoroughPass else { return true }
        return !(now - 3_600...now).contains(lastThoroughPass)
    }

    /// Remembers the facts' outages, and returns their findings.
    package mutating func judge(_ probed: MachineFacts, isThorough: Bool, at now: Int64) -> [Finding] {
        outageStarts = Dictionary(
            probed.unreachable.map { ($0, min(outageStarts[$0] ?? now, now)) }, uniquingKeysWith: min)
        var facts = probed
        facts.outageStarts = outageStarts
        let findings = MachineRules.findings(facts, at: now)
        if isThorough { lastThoroughPass = findings.contains { $0.level >= .warning } ? nil : now }
        return findings
    }

    /// - Parameter isRechecked: whether status looks for the same cause itself.
    package mutating func end(_ command: String, with cause: CommandFailure?, isRechecked: Bool, at now: Int64) {
        time = now
        let since = min(failure?.since ?? now, now)
        failure = cause.map {
            FailedRun(command: command, cause: $0.message, since: since, mayBeOver: isRechecked || $0.endsRun)
        }
    }
}
