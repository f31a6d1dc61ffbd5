// SPDX-License-Identifier: Apache-2.0
import KMSFleet

/// What a machine sees in each of its roles. The views overlap, and `findings` has each problem once. That is a pure function.
package struct MachineViews {
    /// What the probes and the tables show, apart from the lists below.
    package var direct: [Finding] = []
    /// What the KMS says of itself, to a credential that sees only some keys.
    package var partialKMS: [Finding] = []
    /// The same with all keys; nil without an administrator's view.
    package var wholeKMS: [Finding]?
    /// What systemd knows. It comes last, because the KMS has the better remedy for a failed backup.
    package var units: [Finding] = []
    /// The failures that this machine's renewers have last reported for single sites, and for themselves.
    package var reportedSites: [Finding] = []
    package var reportedRenewers: [Finding] = []

    package init() {}

    package var findings: [Finding] {
        var found = direct + (wholeKMS ?? [])
        found += partialKMS.filter { wholeKMS == nil || $0.level == .failure }
        found += units
        guard found.hasFailure else { return Finding.merged(found + reportedSites + reportedRenewers) }
        // A failure that was seen just now explains the last run's, and has a better remedy.
        found.removeAll { $0.kind == .runFailedRecently }
        let failing = Set(found.filter { $0.level == .failure }.flatMap(\.subjects))
        found += reportedSites.filter { $0.kind == .renewalFailed && failing.isDisjoint(with: $0.subjects) }
        found += reportedRenewers.filter { $0.kind == .renewerSilent }
        return Finding.merged(found)
    }
}
